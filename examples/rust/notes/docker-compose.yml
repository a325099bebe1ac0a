# The production deployment. For the simulation, tests/it/faults.rs maps the image to a program.
services:
  primary:
    image: example/notes
    environment:
      BACKUP: backup:8080
    ports: ["8080:8080"]
    depends_on: [backup]
  backup:
    image: example/notes
    ports: ["8081:8080"]
