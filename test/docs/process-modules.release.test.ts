import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { finished } from "../quorate/command.ts";
import { exampleFolder, examplesOf, reportOf } from "./run-examples.ts";

test("the guide's worker sends its mail twice, because each process has its own mutex", async () => {
  await using folder = exampleFolder();
  const examples = examplesOf("guide/processes.md");
  const index = examples.findIndex((example) => example.includes('"./worker.ts"'));
  writeFileSync(join(folder.path, "worker.ts"), examples[index - 1]!);
  writeFileSync(join(folder.path, "program.ts"), examples[index]!);
  // It uses the build, because tsx would load the sources of Quorate once for `import` and once for `require`.
  const report = reportOf(
    await finished(spawn(process.execPath, ["--import", "tsx", "program.ts"], { cwd: folder.path })),
  );
  assert.match(report, /^U1 in seed 1: 2 mails were sent\n[^]*kv\.get.*worker\.ts:10\b/u);
});
