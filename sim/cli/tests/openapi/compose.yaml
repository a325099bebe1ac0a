services:
  api:
    image: example/api
    command: [python3, -S, /app/api.py]
    volumes: [./api.py:/app/api.py]
    ports: ['8080:8080']
    environment: {API_KEY: not-a-real-key}
    depends_on: [redis]
  redis:
    image: redis:7
    command: [redis-server, --appendonly, 'yes', --appendfsync, always, --hz, '1', --dir, /data]
    volumes: [data:/data]
volumes: {data: {}}
