FROM debian:bookworm-slim

RUN apt-get update \
 && apt-get install -y --no-install-recommends nginx-light \
 && rm -rf /var/lib/apt/lists/* \
 && chown -R www-data /var/lib/nginx /var/log/nginx

USER www-data
EXPOSE 80
# SIGQUIT is nginx's graceful shutdown: in-flight requests complete.
STOPSIGNAL SIGQUIT
CMD ["nginx", "-g", "daemon off;"]
