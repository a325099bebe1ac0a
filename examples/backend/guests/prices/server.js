// What things cost. Knows nothing of Squall.
const http = require('http');

const prices = { apple: 30, pear: 45, plum: 20 };

http
  .createServer((request, response) => {
    const price = prices[request.url.split('/').pop()];
    response.writeHead(price ? 200 : 404, { 'Content-Type': 'application/json' });
    response.end(JSON.stringify({ price: price ?? null }));
  })
  .listen(3000, '0.0.0.0', () => console.log('prices on port 3000'));
