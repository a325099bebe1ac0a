# An HTTP service that queues messages in RabbitMQ.

services:
  rabbitmq:
    image: rabbitmq:3.10
    hostname: rabbitmq # determines the name of the data directory
    healthcheck: {test: rabbitmq-diagnostics check_port_connectivity, interval: 5s, timeout: 10s, retries: 10}
  letters:
    build: ./letters
    environment: {PERSISTENT: "${PERSISTENT:-no}"}
    ports: ["8080:8080"]
    depends_on:
      rabbitmq: {condition: service_healthy}
