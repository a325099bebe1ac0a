FROM python:3.11
COPY app.py .
EXPOSE 8080
CMD ["python3", "-u", "app.py"]
