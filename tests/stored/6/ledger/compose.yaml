name: bank
services:
  bank:
    image: squall/splitdim
    x-squall: {use: splitdim}
    environment: {KVSTORE_MODE: resilientkvstore, KVSTORE_ADDR: "balances:8081"}
    ports: ["8080:8080"]
    depends_on: [balances]
  balances:
    image: squall/kvstore
    x-squall: {use: kvstore}
    volumes: ["balances:/var/lib/kvstore"]
volumes: {balances: {}}
