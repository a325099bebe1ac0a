name: notes
services:
  notes:
    image: squall/kvstore
    x-squall: {use: kvstore}
    # No volume has this directory, so a new container starts empty.
    environment: {KVSTORE_DATA: /notes}
    ports: ["8081:8081"]
