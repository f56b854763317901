import assert from "node:assert/strict";
import { test } from "node:test";
import { NEEDS_SQLITE } from "../sqlite/stores.ts";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

for (const name of ["packages/paxos", "packages/log", "packages/kv", "packages/lock", "packages/sqlite", "sim"]) {
  const options = name === "packages/sqlite" ? NEEDS_SQLITE : {};
  test(`the example in the README of ${name} prints what its comments say`, options, async () => {
    const example = examplesOf(`../${name}/README.md`)[0]!;
    const lines = [...example.matchAll(/console\.log\(.*\); \/\/ (.*\n)/gu)].map(([, line]) => line);
    assert.notEqual(lines.length, 0);
    await using folder = exampleFolder();
    const { code, stdout, stderr } = await runExample(folder.path, example, []);
    assert.deepEqual({ code, stdout, stderr }, { code: 0, stdout: lines.join(""), stderr: "" });
  });
}
