"""Sends a reminder 65 minutes after the user requested it."""

import os

import redis
from celery import Celery
from flask import Flask

celery = Celery("tasks", broker="redis://redis")
celery.conf.broker_transport_options = {"visibility_timeout": int(os.environ["VISIBILITY"])}
sent = redis.Redis("redis", db=1)


@celery.task
def remind():
    sent.incr("sent")


app = Flask(__name__)


@app.post("/reminders")
def order():
    remind.apply_async(countdown=65 * 60)
    return {}


@app.get("/reminders")
def count():
    return {"sent": int(sent.get("sent") or 0)}
