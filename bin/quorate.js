#!/usr/bin/env node
// The `quorate` command. An installed package runs its build, which is CommonJS because that starts
// faster than ES modules.
const { existsSync } = require("node:fs");
const { join } = require("node:path");

// A node reads cold data through Node's thread pool. Its size must be set before its first use.
if (["serve", "up"].includes(process.argv[2])) process.env.UV_THREADPOOL_SIZE ??= "16";

if (existsSync(join(__dirname, "../packages/cli/src/main.ts"))) void import("./from-workspace.mjs");
else require("../dist/cli.js");
