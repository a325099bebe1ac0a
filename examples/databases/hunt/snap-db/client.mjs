import { SnapDB } from "snap-db";
import { Store, WORKAROUNDS, serve } from "./protocol.mjs";

class Client extends Store {
  async open() {
    this.db = new SnapDB({ dir: "/data/db", key: "int", mainThread: true, autoFlush: WORKAROUNDS ? false : 0.1 });
    await this.db.ready();
  }

  async put(rows) {
    await this.db.batch(rows.map(([key, value]) => ({ type: "put", key, value })));
  }

  async scan() {
    const rows = await Array.fromAsync(await this.db.getAllIt());
    return WORKAROUNDS ? [...new Map(rows)] : rows;
  }
}

await serve(new Client());
