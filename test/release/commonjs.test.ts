import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../runner/find.ts";

test("no entry point requires an ES module, which Jest would refuse", () => {
  const { exports } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const program = Object.values(exports)
    .filter((target) => typeof target === "object")
    .map((target) => `require("${target.default}");`)
    .join("");
  const flags = ["--no-require-module", "--input-type=commonjs", "--eval", program];
  const { status, stderr } = spawnSync(process.execPath, flags, { cwd: ROOT, encoding: "utf8" });
  assert.equal(status, 0, stderr);
});
