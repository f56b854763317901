import assert from "node:assert/strict";
import { test } from "node:test";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

for (const name of ["packages/paxos", "packages/log", "packages/kv", "packages/lock", "packages/sqlite", "sim"]) {
  test(`the example in the README of ${name} prints what its comments say`, async () => {
    const example = examplesOf(`../${name}/README.md`)[0]!;
    const lines = [...example.matchAll(/console\.log\(.*\); \/\/ (.*\n)/gu)].map(([, line]) => line);
    assert.notEqual(lines.length, 0);
    await using folder = exampleFolder();
    const { code, stdout, stderr } = await runExample(folder.path, example, []);
    assert.deepEqual({ code, stdout, stderr }, { code: 0, stdout: lines.join(""), stderr: "" });
  });
}
