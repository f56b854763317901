#!/usr/bin/env node
// The `quorate` command. An installed package runs its build, which is CommonJS because that starts
// faster than ES modules.
const { existsSync } = require("node:fs");
const { join } = require("node:path");

if (existsSync(join(__dirname, "../packages/cli/src/main.ts"))) void import("./from-workspace.mjs");
else require("../dist/cli.js");
