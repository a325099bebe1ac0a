services: {store: {image: python}}
