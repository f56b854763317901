import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import timers from "node:timers/promises";
import { createHeartbeatFile, hasHeartbeat } from "../../../packages/log/src/node/heartbeat-file.ts";
import { errno, replace, temporaryFolder } from "./system.ts";

/** Creates a heartbeat file. `beat` lets half a second pass, and returns the callbacks of the updates that began. */
async function beating(t) {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const updates = [];
  replace(t, fs, "utimes", (...values) => updates.push(values.at(-1)));
  const lost = t.mock.fn();
  const release = await createHeartbeatFile(join(temporaryFolder(t), "LOCK"), lost);
  const beat = () => {
    t.mock.timers.tick(500);
    return updates.splice(0);
  };
  return { beat, release, lost: lost.mock };
}

test("only the removal of the file ends its heartbeats, and is reported once", async (t) => {
  const { beat, lost } = await beating(t);
  for (const error of [null, errno("EIO")]) beat()[0](error);
  assert.equal(lost.callCount(), 0);
  for (const done of [...beat(), ...beat()]) done(errno("ENOENT"));
  assert.deepEqual([lost.callCount(), beat()], [1, []]);
});

test("a file that its own process has released is not reported as lost", async (t) => {
  const { beat, release, lost } = await beating(t);
  const [done] = beat();
  release();
  done(errno("ENOENT"));
  assert.deepEqual([lost.callCount(), beat()], [0, []]);
});

for (const [what, act, isAlive, expectedMs] of [
  ["is touched", (path) => fs.utimesSync(path, 1, 1), true, 1_000],
  ["is removed", (path) => fs.rmSync(path), false, 1_000],
  ["stays silent", () => undefined, false, 5_000],
] as const)
  test(`a file that ${what} belongs to ${isAlive ? "a live" : "no"} process, which is known after ${expectedMs} ms`, async (t) => {
    const path = join(temporaryFolder(t), "LOCK");
    fs.writeFileSync(path, "");
    let waitedMs = 0;
    replace(t, timers, "setTimeout", async (ms) => {
      if ((waitedMs += ms) === 1_000) act(path);
    });
    assert.deepEqual([await hasHeartbeat(path), waitedMs], [isAlive, expectedMs]);
  });
