import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { freePorts } from "quorate";
import { BIN, finished } from "../quorate/command.ts";

const page = readFileSync(fileURLToPath(new URL("../../docs/operating/security.md", import.meta.url)), "utf8");

test("the commands of the page on security make a cluster that refuses what the page says", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-docs-security-"));
  const ports = await freePorts(3);
  const blocks = [...page.matchAll(/```sh\n([\s\S]*?)```/g)].map((match) => match[1]!);
  assert.equal(blocks.length, 3);
  const script = [
    `quorate() { "${process.execPath}" "${BIN}" "$@"; }`,
    // Ends exactly the nodes that this script started.
    `trap 'kill $(jobs -p); wait' EXIT`,
    ...blocks,
  ]
    .join("\n")
    .replace("quorate serve", `"${process.execPath}" "${BIN}" serve`)
    .replace(/\b740([123])\b/g, (_, digit: string) => String(ports[Number(digit) - 1]))
    // The nodes are still starting when the first command runs.
    .replace("blue --tls certs/client", "blue --tls certs/client --timeout 60s");
  try {
    const { code, stdout, stderr } = await finished(spawn("bash", ["-ec", script], { cwd: folder }));
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^blue\nrefused\nremoved web$/m, stderr);
    assert.match(stderr, /token "web" does not allow writing "config\/color".*\(DENIED\)/);
    assert.ok(!(stdout + stderr).includes(readFileSync(join(folder, "web.token"), "utf8").trim()));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
