import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { finished } from "../quorate/command.ts";
import { V8_FLAGS } from "../v8-flags.ts";
import { exampleFolder, examplesOf, reportOf } from "./run-examples.ts";

test("the guide's shop charges twice, and the report shows both requests", async () => {
  await using folder = exampleFolder();
  const [shop, program] = examplesOf("guide/web-services.md");
  writeFileSync(join(folder.path, "shop.ts"), shop!);
  writeFileSync(join(folder.path, "program.ts"), program!);
  const report = reportOf(await finished(spawn(process.execPath, [...V8_FLAGS, "program.ts"], { cwd: folder.path })));
  const twice = /^U1 in seed \d+: "(\/charge\/\w+).*" has happened twice(?:[^]*shop → payments: POST \1){2}/u;
  assert.match(report, twice);
});
