# For docker-compose.yml on a machine without registry access. For the
# cluster, build.sh uses the official nginx image if it is available.
FROM debian:bookworm-slim

# Upstream `resolve` requires nginx 1.27.3, which Debian has since forky. A mirror may lag by some weeks.
RUN echo "deb http://deb.debian.org/debian forky main" > /etc/apt/sources.list.d/forky.list \
 && apt-get update --option Acquire::Check-Valid-Until=false \
 && apt-get install -y --no-install-recommends --target-release forky nginx libcap2-bin \
 && rm -rf /var/lib/apt/lists/* \
 && chown -R www-data /var/lib/nginx /var/log/nginx \
 # In a pod, binding port 80 requires root or this capability.
 && setcap cap_net_bind_service=+ep /usr/sbin/nginx

USER www-data
EXPOSE 80
# SIGQUIT is nginx's graceful shutdown: in-flight requests complete.
STOPSIGNAL SIGQUIT
CMD ["nginx", "-g", "daemon off;"]
