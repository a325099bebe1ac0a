FROM python:3.11
RUN pip install psycopg2-binary==2.9.5
COPY app.py .
EXPOSE 8080
CMD ["python3", "-u", "app.py"]
