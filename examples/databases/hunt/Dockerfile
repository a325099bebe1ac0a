FROM python:3.11-slim-trixie
# A power loss could truncate a bytecode file that a client has written.
ENV PYTHONDONTWRITEBYTECODE=1 OPENBLAS_NUM_THREADS=1
ENV PATH=/opt/conda/bin:$PATH
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
ARG NAME
COPY packages.txt /
RUN set -ef; for package in $(sed -n "s/^$NAME //p" /packages.txt); do case $package in \
        apt:*) apt-get update; apt-get install --yes "${package#apt:}" ;; \
        conda:*) micromamba create --yes --channel=conda-forge --prefix /opt/conda "${package#conda:}" ;; \
        npm:*) npm install --ignore-scripts --prefix / "${package#npm:}" ;; \
        *) pip install "$package" ;; \
    esac; done
