x-image: &image
  image: squall-hunt-beanstalkd
  build: {context: .., args: {NAME: beanstalkd}}

services:
  server: {<<: *image, command: beanstalkd -b /data -f 0 -s 65536 -z 10000, restart: always, volumes: [data:/data]}
  client: {<<: *image, volumes: [./client.py:/client.py:ro, ../protocol.py:/protocol.py:ro]}
volumes: {data: {}}
