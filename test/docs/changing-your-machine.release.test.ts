import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { freePorts } from "quorate";
import { finished } from "../quorate/command.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const page = readFileSync(join(root, "docs/guide/changing-your-machine.md"), "utf8");

interface Release {
  readonly commands: string;
  readonly source: string;
  readonly output: string;
}

const APP = /<!-- app\.ts -->\n```ts\n([\s\S]*?)```/;
const RELEASE = /<!-- release \d: (.*) -->\n```ts\n([\s\S]*?)```\n\n```\n([\s\S]*?)```/g;

test("the releases on the page on changing a machine follow each other on one log, and print what the page says", async () => {
  const releases = [...page.matchAll(RELEASE)].map(([, commands, source, output]): Release => ({
    commands: commands!,
    source: source!,
    output: output!,
  }));
  assert.equal(releases.length, 5);
  const ports = await freePorts(3);
  // In one pass, because a free port such as 17412 contains one of the page.
  const app = page.match(APP)![1]!.replaceAll(/\b741([123])\b/gu, (_port, node) => `${ports[Number(node) - 1]}`);
  // The folder must be inside the workspace, without its own package.json. Otherwise Node does not
  // find `quorate`.
  const folder = mkdtempSync(join(root, "changing-"));
  const run = (commands: string) => {
    const args = [...process.execArgv, "app.ts", commands];
    return finished(spawn(process.execPath, args, { cwd: folder }));
  };
  try {
    writeFileSync(join(folder, "app.ts"), app);
    for (const { commands, source, output } of releases) {
      writeFileSync(join(folder, "wallet.ts"), source);
      const { code, stdout, stderr } = await run(commands);
      assert.equal(code, 0, stderr);
      assert.equal(stdout, output);
    }
    writeFileSync(join(folder, "wallet.ts"), releases[0]!.source);
    const { code, stderr } = await run("[]");
    assert.notEqual(code, 0);
    assert.match(stderr, /LOG_NEWER|needs version 4 of machine "wallet", and this program supports only version 1/);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
