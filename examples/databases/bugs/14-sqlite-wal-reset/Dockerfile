FROM condaforge/miniforge3
ARG VERSION
RUN conda create --yes --prefix /opt/python python=3.11 libsqlite=$VERSION
ENV PATH=/opt/python/bin:$PATH
