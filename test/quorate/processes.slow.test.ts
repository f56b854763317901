import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";

import { inheritedFlags } from "../../packages/quorate/src/node-flags.ts";
import { finished } from "./command.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-processes-"));
after(() => rmSync(folder, { recursive: true }));
const BUILT = fileURLToPath(new URL("../../dist/index.js", import.meta.url));

const LINES = 30_000;
/** Logs far more than any buffer holds, reports that on descriptor 3, and ends with that descriptor. */
const FLOOD = `
  import { Socket } from "node:net";
  import { createEventLog } from "${new URL("../../packages/server/dist/observe/event-log.js", import.meta.url).href}";
  const log = await createEventLog({ cluster: "c", node: 1, level: "info", isReadable: process.stderr.isTTY });
  for (let line = 0; line < ${LINES}; line++) log({ kind: "waiting", what: "ü".repeat(40) + line });
  new Socket({ fd: 3 }).resume().write("logged");`;

for (const [what, line] of Object.entries({
  socket: 'eval "$RUN" 2>&1',
  pipe: 'eval "$RUN" 2>&1 | cat',
  terminal: 'script -qfec "$RUN" /dev/null',
})) {
  const skip = process.platform !== "linux";
  test(`the log never waits for a stalled ${what}, and says how many lines it dropped`, { skip }, async () => {
    const RUN = `"${process.execPath}" --input-type=module --eval "$FLOOD"`;
    const child = spawn("sh", ["-c", line], { env: { ...process.env, RUN, FLOOD }, stdio: Array(4).fill("pipe") });
    await once(child.stdio[3]!, "data");
    let count = 0;
    let dropped = 0;
    for await (const text of createInterface({ input: child.stdout! })) {
      const gap = Number(/(\d+) lines of this log were dropped/u.exec(text)?.[1] ?? 0);
      if (gap === 0) assert.equal(/ü{40}(\d+)/u.exec(text)?.[1], String(count), text);
      count += gap || 1;
      dropped += gap;
      if (count === LINES) child.stdio[3]!.destroy();
    }
    assert.equal(count, LINES);
    assert.ok(dropped > 0);
  });
}

test("the nodes of a test cluster inherit loaders, and not the flags that choose a program", () => {
  const kept = ["--import", "tsx", "-r", "./a.js", "--max-old-space-size=99"];
  for (const flags of [
    "-e a=1",
    "--eval=a",
    "-p -e a",
    "-pe a",
    "--input-type module",
    "--inspect-brk",
    "--test-reporter tap",
  ]) {
    assert.deepEqual(inheritedFlags([...flags.split(" "), ...kept, ...flags.split(" ")]), kept);
  }
});

test("startTestCluster under node -e starts nodes, not the caller again", async () => {
  const quorate = `require(${JSON.stringify(BUILT)})`;
  const machine = `exports.m = ${quorate}.fromReducer({ name: "m", version: 1, initial: 0, apply: (s) => [s, s] });`;
  writeFileSync(join(folder, "m.cjs"), machine);
  const script = `
    if (process.env.IS_COPY) process.exit(1);
    process.env.IS_COPY = "1";
    ${quorate}.startTestCluster({ nodes: 1, groups: 1, machines: ["m.cjs"] }).then((cluster) => cluster.stop());`;
  const { code, stderr } = await finished(spawn(process.execPath, ["-e", script], { cwd: folder }));
  assert.equal(code, 0, stderr);
});
