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

test("the commands of the page on security make a token that is refused what the page says", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-docs-security-"));
  const [port] = await freePorts(1);
  const script = [
    `quorate() { "${process.execPath}" "${BIN}" "$@"; }`,
    // Ends exactly the node that this script started.
    `trap 'kill $(jobs -p); wait' EXIT`,
    `export QUORATE_CLUSTER=prod QUORATE_PEERS=1=127.0.0.1:${port} QUORATE_ENDPOINTS=127.0.0.1:${port}`,
    "export QUORATE_TLS=certs/client QUORATE_TOKENS=tokens.json",
    'quorate certs --cluster prod --peers "$QUORATE_PEERS"',
    "quorate token add app --all write > app.token",
    `"${process.execPath}" "${BIN}" serve --id 1 --data data --tls certs/node-1 &`,
    "quorate member wait 1 --timeout 60s",
    /```sh\n([^]*?)```/u.exec(page)![1]!,
  ].join("\n");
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
