services:
  web:
    image: nginx:1.27
    x-squall: {use: emulator}
    ports: ["8080:80"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    depends_on: {ledger: {condition: service_healthy}}
  ledger:
    image: example/ledger
    deploy: {replicas: 2}
    environment: {DATABASE_URL: "postgres://postgres:secret@db/postgres"}
    depends_on: {db: {condition: service_healthy}}
    healthcheck: {test: [CMD, curl, -f, "http://localhost:8000/balances"], interval: 2s}
  db:
    image: postgres:16
    x-squall: {use: emulator}
    command: postgres -c idle_in_transaction_session_timeout=5s # releases the locks of a client that has lost power
    environment: {POSTGRES_PASSWORD: secret}
    volumes: ["./init.sql:/docker-entrypoint-initdb.d/init.sql:ro"]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 1s}
