name: gateway
services:
  gateway:
    image: nginx:1.27
    x-squall: {use: emulator}
    ports: ["8000:80"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    depends_on: [primary, backup]
  primary: &catalog
    image: example/catalog:1
    x-squall: {use: stub}
    environment: {PORT: 5000}
  backup: *catalog
