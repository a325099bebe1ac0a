#!/usr/bin/env node
// The `squall` command of the npm package. Runs the binary from the package for this platform.
"use strict";

const { spawn } = require("node:child_process");
const { readFileSync } = require("node:fs");
const { constants } = require("node:os");
const { name, optionalDependencies } = require("./package.json");

const FORWARDED_SIGNALS = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"];

const child = spawn(findBinary(), process.argv.slice(2), { stdio: "inherit" });
child.on("error", (error) => fail(`cannot run ${error.path}: ${error.code}`));
child.on("exit", (status, signal) => {
  process.exitCode = status ?? 128 + constants.signals[signal];
  if (FORWARDED_SIGNALS.includes(signal)) {
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  }
});
for (const signal of FORWARDED_SIGNALS) {
  process.on(signal, () => {
    // A terminal sends Ctrl-C to the child too, and a second signal would end Squall before it has cleaned up.
    if (signal !== "SIGINT" || !isInForeground()) child.kill(signal);
  });
}

function findBinary() {
  const platform = `${process.platform}-${process.arch}`;
  const dependency = `@${name}/${platform}`;
  if (!(dependency in optionalDependencies)) {
    fail(`Squall requires Linux on x64 or arm64, but this is ${platform}. Run it in a Linux container`);
  }
  try {
    return require.resolve(`${dependency}/bin/squall`);
  } catch {
    fail(
      process.report.getReport().header.glibcVersionRuntime
        ? `the optional dependency ${dependency} is not installed. Install it in the same way as ${name}, without --omit=optional`
        : "Squall requires glibc, but this system has another C library. Use a distribution such as Debian instead of Alpine",
    );
  }
}

/** Returns true if this process is in the foreground process group of a terminal. See proc_pid_stat(5). */
function isInForeground() {
  const [, , group, , , foregroundGroup] = readFileSync("/proc/self/stat", "utf8").split(") ").pop().split(" ");
  return group === foregroundGroup;
}

/** Exits with Squall's status for a simulator error, because 1 would report a failed check. */
function fail(message) {
  console.error(`error: ${message}`);
  process.exit(255);
}
