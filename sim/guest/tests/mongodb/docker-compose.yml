x-member: &member
  image: mongo
  command: [mongod, --replSet, rs, --bind_ip_all, --dbpath, /tmp, --wiredTigerCacheSizeGB, "0.25", --oplogSize, "16"]

services:
  a: *member
  b: *member
  c: *member
  client:
    image: python:3
    command: [sleep, infinity]
