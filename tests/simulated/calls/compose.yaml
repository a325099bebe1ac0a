services:
  shop: {image: example/shop, depends_on: [payments]}
  payments: {image: example/payments}
  tests: {image: example/tests, depends_on: [shop]}
