FROM python:3.11
RUN pip install psycopg2-binary
COPY workload.py .
CMD ["sleep", "infinity"]
