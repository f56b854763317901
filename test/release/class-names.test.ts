import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../runner/find.ts";

test("each exported class keeps its name in the build, because Node prints it for an uncaught error", () => {
  const { exports } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const entries = Object.values(exports).flatMap((target) => (typeof target === "object" ? [target.default] : []));
  const program = `
    for (const entry of ${JSON.stringify(entries)}) {
      for (const [name, value] of Object.entries(require(entry))) {
        if (typeof value === "function" && /^[A-Z]/.test(name)) console.log(name, value.name);
      }
    }`;
  const flags = ["--input-type=commonjs", "--eval", program];
  const { status, stdout, stderr } = spawnSync(process.execPath, flags, { cwd: ROOT, encoding: "utf8" });
  assert.equal(status, 0, stderr);
  const classes = stdout.split("\n").map((line) => line.split(" "));
  assert.ok(classes.some(([exported]) => exported === "QuorateError"));
  assert.deepEqual(
    classes.filter(([exported, name = ""]) => exported !== name),
    [],
  );
});
