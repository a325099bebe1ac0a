"""A report that reads for 45 s, from the replica, to avoid load on a primary."""

import psycopg2
from flask import Flask

app = Flask(__name__)


@app.get("/report")
def report():
    database = psycopg2.connect(host="replica", user="postgres")
    try:
        with database, database.cursor() as cursor:
            cursor.execute("SELECT count(*), pg_sleep(45) FROM orders")
            return {"orders": cursor.fetchone()[0]}
    finally:
        database.close()


@app.errorhandler(Exception)
def failed(error):
    return str(error), 500


app.run("0.0.0.0", 8080)
