services:
  db:
    build: .
    command: redis-server --protected-mode no --dir /tmp --appendonly ${APPENDONLY:-yes} --appendfsync always
  notes: {build: ., command: python3 notes.py, depends_on: [db]}
  tests: {build: ., command: sleep infinity, depends_on: [notes]}
