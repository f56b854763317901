import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { finished } from "../quorate/command.ts";
import { lacksPostgres } from "../sim/databases/servers.ts";
import { exampleFolder, examplesOf, reportOf } from "./run-examples.ts";

test("the guide's counter loses a like, and the report shows both reads", { skip: lacksPostgres }, async () => {
  await using folder = exampleFolder();
  const [counter, program] = examplesOf("guide/databases.md");
  writeFileSync(join(folder.path, "counter.ts"), counter!);
  writeFileSync(join(folder.path, "program.ts"), program!);
  const report = reportOf(
    await finished(spawn(process.execPath, ["--import", "tsx", "program.ts"], { cwd: folder.path })),
  );
  const bothReads = /(?:[^]*web #\d → db: SELECT likes FROM posts WHERE id = 1 → \{likes: 0\}){2}/u;
  assert.match(report, /^U1 in seed \d+: the counter has lost a like/u);
  assert.match(report, bothReads);
});
