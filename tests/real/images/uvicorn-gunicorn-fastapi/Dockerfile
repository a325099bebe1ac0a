# The original image's start script is equivalent but has more settings.
FROM python:slim
RUN pip install --no-cache-dir fastapi gunicorn 'uvicorn[standard]'
COPY start.sh /
WORKDIR /app
ENV PYTHONPATH=/app
EXPOSE 80
CMD ["/start.sh"]
