/** No test runs on Windows. These apply its documented rules to the code. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, win32 } from "node:path";
import { test } from "node:test";

import { createNode, freePorts } from "quorate";

import { declarationsOf } from "../../release/paths.ts";
import { quorate } from "./command.ts";

test("the build handles paths with backslashes", () => {
  const declarations = declarationsOf("C:\\src\\quorate\\packages\\log\\src\\index.ts", win32);
  assert.equal(declarations, "C:\\src\\quorate\\packages\\log\\dist\\index.d.ts");
});

/** Windows syncs only files that are open for writing, which a folder cannot be. */
const AS_ON_WINDOWS = `
  Object.defineProperty(process, "platform", { value: "win32" });
  const fs = require("node:fs");
  const { open } = fs.promises;
  fs.promises.open = async (path, flags, ...more) => {
    const handle = await open(path, flags, ...more);
    if (flags === "r") handle.sync = () => Promise.reject(Object.assign(new Error("EPERM: fsync"), { code: "EPERM" }));
    return handle;
  };`;

test("commands of a client work on Windows, and the others say that they do not", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-windows-"));
  const [port, otherPort] = await freePorts(2);
  const node = await createNode({ cluster: "c", id: 1, data: join(folder, "1"), peers: { 1: `127.0.0.1:${port}` } });
  context.after(() => node.close().then(() => rmSync(folder, { recursive: true })));
  writeFileSync(join(folder, "windows.cjs"), AS_ON_WINDOWS);
  const env = { NODE_OPTIONS: `--require ${join(folder, "windows.cjs")}`, QUORATE_ENDPOINTS: node.endpoint };
  const run = (line: string) => quorate(line.replace("HERE", folder).split(" "), env);
  for (const line of ["kv put a b", "kv export HERE/keys", "snapshot save HERE/backup"]) {
    const { code, stderr } = await run(line);
    assert.equal(code, 0, stderr);
  }
  for (const line of [
    "lock run a -- true",
    `serve --cluster c --id 1 --data HERE/2 --peers 1=127.0.0.1:${otherPort}`,
  ]) {
    const { code, stderr } = await run(line);
    assert.notEqual(code, 0);
    assert.match(stderr, /Windows.*WSL 2/u);
  }
});
