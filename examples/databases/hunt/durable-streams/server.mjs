import { DurableStreamTestServer } from "@durable-streams/server";

await new DurableStreamTestServer({ host: "0.0.0.0", port: 4437, dataDir: "/data" }).start();
