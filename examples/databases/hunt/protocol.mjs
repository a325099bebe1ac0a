// The parts of protocol.py that the clients for Node.js need. All methods may be asynchronous.

import { createHash } from "node:crypto";
import { createInterface } from "node:readline";

const CORRUPT = -1_000_000;
const PADDING_MAX_BYTES = 8192;

export const WORKAROUNDS = process.env.WORKAROUNDS !== "off";

export async function serve(client) {
  for await (const line of createInterface({ input: process.stdin })) {
    const request = JSON.parse(line);
    console.log(JSON.stringify({ type: "ok", value: await client[request.f](request) }));
  }
}

function encode(number) {
  const digest = (outputLength) => createHash("shake128", { outputLength }).update(`${number}`).digest();
  const length = Math.floor((digest(1)[0] / 255) ** 2 * PADDING_MAX_BYTES);
  return `${number}:${digest(length >> 1).toString("hex")}`;
}

function decode(text) {
  const number = parseInt(text);
  return text === encode(number) ? number : CORRUPT;
}

/** A subclass provides `put(rows)` and `scan()`. The argument and the result are arrays of `[key, text]`. */
export class Store {
  async setup({ value: balances }) {
    if (balances) await this.put(Object.entries(balances).map(([account, balance]) => [Number(account), encode(balance)]));
  }

  async add({ value }) {
    await this.put([[value, encode(value)]]);
  }

  async transfer({ value: { from, to, amount } }) {
    const rows = new Map(await this.scan());
    const changed = (account, change) => [account, encode(decode(rows.get(account)) + change)];
    await this.put([changed(from, -amount), changed(to, amount)]);
  }

  async read() {
    return (await this.scan()).map(([, text]) => decode(text));
  }

  async rewrite() {
    await this.put((await this.scan()).filter((_row, _index, rows) => Math.random() * rows.length < 8));
  }

  async reopen(request) {
    await this.db.close();
    await this.open(request);
  }
}
