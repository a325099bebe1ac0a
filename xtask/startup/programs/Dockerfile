FROM debian:bookworm-slim
RUN apt-get update -qq && mkdir -p /usr/share/man/man1 \
    && apt-get install -y -qq --no-install-recommends python3-flask python3-sqlalchemy python3-boto3 \
        default-jre-headless libjetty9-java libh2-java libspring-context-java
WORKDIR /app
COPY . .
