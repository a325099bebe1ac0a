services: {one: {image: python, ports: ['8000:8000']}}
