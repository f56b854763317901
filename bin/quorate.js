#!/usr/bin/env node
// The `quorate` command. An installed package runs its build, which is CommonJS because that starts
// faster than ES modules.
const { existsSync } = require("node:fs");
const { enableCompileCache } = require("node:module");
const { join } = require("node:path");

// An older Node would fail later, with an error that does not name the cause.
if (Number.parseInt(process.versions.node) < 26) {
  console.error(
    `quorate: needs Node.js 26 or later, but ${process.execPath} is ${process.versions.node}. Install it from https://nodejs.org`,
  );
  process.exit(1);
}

// A node reads cold data through Node's thread pool. Its size must be set before its first use.
if (["serve", "up"].includes(process.argv[2])) process.env.UV_THREADPOOL_SIZE ??= "16";
// Other commands are short, and compiling would take a third of their time. The cache is code, so it lies in the package,
// and not in a folder that other users can write. Node does without it if the package is read-only.
else enableCompileCache(join(__dirname, "../node_modules/.cache/quorate"));

// `npm test` has just built. Checking that would take a quarter of the time of each command that its tests start.
const mayBeOutdated =
  process.env.QUORATE_BUILT !== __dirname && existsSync(join(__dirname, "../packages/cli/src/main.ts"));
if (mayBeOutdated) void import("./from-workspace.mjs");
else require("../dist/cli.js");
