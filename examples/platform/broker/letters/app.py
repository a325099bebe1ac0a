"""Takes letters. Each waits in a durable queue, and counts when RabbitMQ has confirmed it."""

import json
import os
from http.server import BaseHTTPRequestHandler, HTTPServer

import pika

LETTER = pika.BasicProperties(delivery_mode=2 if os.environ["PERSISTENT"] == "yes" else 1)
SERVER = pika.ConnectionParameters("rabbitmq", socket_timeout=1, blocked_connection_timeout=1, heartbeat=5)
channel = None


def connect():
    channel = pika.BlockingConnection(SERVER).channel()
    channel.queue_declare("letters", durable=True)
    channel.confirm_delivery()
    return channel


def send():
    channel.basic_publish("", "letters", b"Dear Sir or Madam", LETTER, mandatory=True)


def count():
    return channel.queue_declare("letters", durable=True).method.message_count


class Letters(BaseHTTPRequestHandler):
    def do_GET(self):
        self.serve(count)

    def do_POST(self):
        self.serve(send)

    def serve(self, work):
        global channel
        try:
            channel = channel or connect()
            status, body = 200, {"letters": work()}
        except pika.exceptions.AMQPError as error:
            channel = None
            status, body = 503, {"error": repr(error)}
        body = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("", 8080), Letters).serve_forever()
