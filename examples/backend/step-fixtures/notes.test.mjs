import assert from "node:assert/strict";
import test from "node:test";
import { setTimeout } from "node:timers/promises";
import { step } from "./squall.mjs";

// Retries until the service and its database are available.
async function send(method, path) {
  for (let attempt = 0; attempt < 60; attempt++) {
    const response = await fetch(`http://notes:8000/${path}`, { method }).catch(() => null);
    if (response?.ok) return response.text();
    await setTimeout(500);
  }
  throw new Error(`timeout: ${path}`);
}

test("a note survives a database crash", async () => {
  await send("PUT", "milk/2");
  await step("{kill: db, for: 1s}");
  assert.equal(await send("GET", "milk"), "2", "the note was lost");
});
