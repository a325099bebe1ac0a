services:
  client:
    image: squall-bugs-sqlite:${VERSION:-3.51.2}
    build: {context: ., args: {VERSION: "${VERSION:-3.51.2}"}}
    environment: {PRAGMAS: pragma wal_autocheckpoint = 1}
    volumes: ["../../clients:/clients:ro", "data:/data"]

volumes: {data: {}}
