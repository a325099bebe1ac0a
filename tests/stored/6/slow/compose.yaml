name: pair
services:
  gateway:
    image: nginx:1.27
    x-squall: {use: emulator}
    ports: ["8000:80"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    depends_on: [app-1, app-2]
  app-1: &app
    image: example/app:1
    x-squall: {use: stub}
    environment: {PORT: 5000}
  app-2: *app
