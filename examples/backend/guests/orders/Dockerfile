FROM python:3.11
RUN pip install psycopg[binary]
COPY app.py .
EXPOSE 8000
CMD ["python3", "-u", "app.py"]
