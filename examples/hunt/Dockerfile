FROM python:3.11-slim-trixie
# A power loss could truncate a bytecode file that a client has written.
ENV PYTHONDONTWRITEBYTECODE=1 OPENBLAS_NUM_THREADS=1
ARG NAME
COPY packages.txt /
RUN set -ef; for package in $(sed -n "s/^$NAME //p" /packages.txt); do case $package in \
        apt:*) apt-get update; apt-get install --yes "${package#apt:}" ;; \
        *) pip install "$package" ;; \
    esac; done
