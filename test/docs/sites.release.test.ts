import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { BIN, finished } from "../quorate/command.ts";

const page = readFileSync(new URL("../../docs/operating/sites.md", import.meta.url), "utf8");

test("the commands of docs/operating/sites.md set up three sites, and write after one is lost", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-sites-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  symlinkSync(BIN, join(folder, "quorate"));
  const ports = await freePorts(5);
  const commands = [...page.matchAll(/```sh\n([\s\S]*?)```/gu)].map((match) => match[1]!).join("");
  const script = `trap 'kill -9 $(jobs -p) 2> /dev/null || true' EXIT\n${commands}`.replaceAll(
    /:740(\d)/gu,
    (_, node: string) => `:${ports[Number(node) - 1]}`,
  );
  const env = { ...process.env, PATH: `${folder}:${process.env["PATH"]}` };
  const { code, stdout, stderr } = await finished(spawn("bash", ["-ec", script], { cwd: folder, env }));
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  t.diagnostic(stdout);
  assert.match(stdout, /survives the loss of any one site, or of any 2 nodes[^]*\neast +1 2 +1 2 /);
  assert.match(stdout, /does not survive the loss of north or west[^]* nines/);
});
