FROM node:20
COPY package.json server.js ./
CMD ["node", "server.js"]
