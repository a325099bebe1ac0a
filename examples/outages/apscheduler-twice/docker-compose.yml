services:
  web:
    build: .
    command: gunicorn --bind 0.0.0.0:8000 --workers 4 app:app
    environment: {SCHEDULER: "${IN_WEB:-yes}"}
    depends_on: [mail]
  scheduler:
    build: .
    command: gunicorn --bind 0.0.0.0:8000 --workers 1 app:app
    environment: {SCHEDULER: "yes"}
    depends_on: [mail]
    profiles: [fixed]
  mail:
    build: .
    command: python3 -u mail.py
    ports: ["8080:8080"]
