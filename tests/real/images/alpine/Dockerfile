# Adds Alpine's commands to a Debian image.
ARG BASE
FROM $BASE
USER root
RUN apt-get update && apt-get install -y --no-install-recommends busybox && rm -rf /var/lib/apt/lists/* \
 && for applet in $(busybox --list); do command -v "$applet" >/dev/null || ln -s /bin/busybox "/usr/bin/$applet"; done \
 && ln -sf bash /bin/sh # supports `pipefail`, like Alpine's sh
COPY apk adduser addgroup /usr/local/sbin/
