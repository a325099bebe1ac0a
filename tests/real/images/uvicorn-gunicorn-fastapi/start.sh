#!/bin/sh
# Serves `app` from app/main.py or main.py with one worker per CPU, and at least two.
module=main
[ -f /app/app/main.py ] && module=app.main
workers=$(nproc)
[ "$workers" -gt 1 ] || workers=2
exec gunicorn -k uvicorn.workers.UvicornWorker -w "${WEB_CONCURRENCY:-$workers}" -b "0.0.0.0:${PORT:-80}" "$module:app"
