import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { finished } from "../quorate/command.ts";
import { V8_FLAGS } from "../v8-flags.ts";
import { exampleFolder, examplesOf } from "./run-examples.ts";

const [service, program] = examplesOf("guide/simulated-files.md");

async function simulateService(code: string): Promise<string> {
  await using folder = exampleFolder();
  writeFileSync(join(folder.path, "tickets.ts"), code);
  writeFileSync(join(folder.path, "program.ts"), program!);
  const { stdout, stderr } = await finished(spawn(process.execPath, [...V8_FLAGS, "program.ts"], { cwd: folder.path }));
  assert.ok(!existsSync(join(folder.path, "tickets.json")));
  return stdout + stderr;
}

test("the guide's service loses its file at a power loss, unless it syncs", async () => {
  assert.match(await simulateService(service!), /SyntaxError[^]*loses power.* unsynced data of tickets\.json/u);
  assert.match(
    await simulateService(service!.replace("stringify(state)", "$&, { flush: true }")),
    /^simulate: no failure/u,
  );
});
