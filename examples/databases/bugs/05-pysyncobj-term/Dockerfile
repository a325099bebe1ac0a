FROM python:3.11-slim
ARG VERSION
RUN pip install pysyncobj==$VERSION
