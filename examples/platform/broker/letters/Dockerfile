FROM python:3.11
RUN pip install pika==1.2.0
COPY app.py .
EXPOSE 8080
CMD ["python3", "-u", "app.py"]
