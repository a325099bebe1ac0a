# Debian's Python, with `python`, `pip` and site-packages under /usr/local as in the official image.
FROM debian:bookworm-slim
ARG FLAVOUR
ENV PATH=/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates netbase tzdata python3-venv python3-dev \
 && python3 -m venv /usr/local \
 && printf '[global]\ncert = /etc/ssl/certs/ca-certificates.crt\n' > /etc/pip.conf \
 && pip install --no-cache-dir wheel \
 && if [ "$FLAVOUR" = full ]; then \
      apt-get install -y --no-install-recommends build-essential curl default-libmysqlclient-dev git libffi-dev \
        libjpeg-dev libpq-dev libssl-dev libxml2-dev libxslt1-dev pkg-config procps unzip wget xz-utils zlib1g-dev; \
    fi \
 && rm -rf /var/lib/apt/lists/*
ENV PYTHON_VERSION=3.11.2
CMD ["python3"]
