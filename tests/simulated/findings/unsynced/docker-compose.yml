services: {store: {image: python, ports: ['8000:8000'], volumes: [/data]}}
