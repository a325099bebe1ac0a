# Traefik finds its backend through the Docker socket.
name: labels
services:
  proxy:
    image: traefik:local
    command: [traefik, --providers.docker, --providers.docker.exposedByDefault=false, --entryPoints.web.address=:80, --global.checkNewVersion=false]
    ports: [":18080:80"]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]
    networks: [front]
  app:
    image: example/app:local
    command: [busybox, httpd, -f, -p, "8000", -h, /etc]
    stop_signal: SIGKILL
    networks: [back, front]
    healthcheck: {test: "test ! -e /tmp/unhealthy", interval: 1s, retries: 1}
    labels:
      - traefik.enable=true
      - traefik.docker.network=${COMPOSE_PROJECT_NAME}_front
      - traefik.http.routers.app.rule=PathRegexp(`^/hostname$`)
      - traefik.http.services.app.loadbalancer.server.port=8000
networks: {front: {}, back: {}}
