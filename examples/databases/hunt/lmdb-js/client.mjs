import { open } from "lmdb";
import { Store, serve } from "./protocol.mjs";

class Client extends Store {
  open() {
    this.db = open("/data/db");
  }

  async put(rows) {
    await this.db.transaction(() => rows.forEach(([key, text]) => this.db.put(key, text)));
    await this.db.flushed;
  }

  scan() {
    return [...this.db.getRange()].map(({ key, value }) => [key, value]);
  }
}

await serve(new Client());
