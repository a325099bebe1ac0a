services:
  bank:
    image: python:3.13-slim
    command: python3 /app/bank.py
    ports: ['8000:8000']
    volumes: ['./bank.py:/app/bank.py:ro', 'data:/data']
    restart: always
volumes:
  data:
