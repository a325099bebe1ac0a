import { execFile } from "node:child_process";
import { promisify } from "node:util";

// Performs a scenario step, and resolves when it has taken effect.
export async function step(text) {
  await promisify(execFile)(process.env.SQUALL, ["step", text]);
}
