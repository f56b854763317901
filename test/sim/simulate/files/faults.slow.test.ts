import assert from "node:assert/strict";
import { test } from "node:test";
import { findFailure } from "quorate/sim";
import { writeProject } from "../modules/project.ts";

/**
 * Simulates a service that counts in `state.json`, and fails at its start if it has lost a count that it had acknowledged.
 *
 * @param save - statements that store `text`.
 */
function simulateCounter(t, faults: string[], save: string) {
  const entry = writeProject(t, {
    "counter.mjs": `import fs from "node:fs";
      import { setTimeout as sleep } from "node:timers/promises";
      counter.lives += 1;
      let count = fs.existsSync("state.json") ? JSON.parse(fs.readFileSync("state.json", "utf8")).count : 0;
      if (count < counter.acknowledged) throw new Error("an acknowledged count is lost");
      for (;;) {
        const text = JSON.stringify({ count: ++count });
        ${save}
        counter.acknowledged = count;
        await sleep(300);
      }`,
  });
  const counter = (globalThis.counter = { acknowledged: 0, lives: 0, runs: 0 });
  t.after(() => delete globalThis.counter);
  return findFailure({
    nodes: 0,
    seeds: 12,
    seconds: 4,
    settleSeconds: 0,
    shrinkSeconds: 0,
    print() {},
    faults,
    begin: () => void Object.assign(counter, { acknowledged: 0, runs: counter.runs + 1 }),
    processes: { counter: { entry, cwd: new URL(".", entry) } },
  });
}

const WRITE = `fs.writeFileSync("state.tmp", text);`;
const WRITE_AND_SYNC = `fs.writeFileSync("state.tmp", text, { flush: true });`;
const RENAME = `fs.renameSync("state.tmp", "state.json");`;
const SYNC_FOLDER = `const folder = fs.openSync(".", "r"); fs.fsyncSync(folder); fs.closeSync(folder);`;

const WRONG = [
  {
    what: "a rename without a sync of the file",
    fault: "power-loss",
    save: WRITE + RENAME + SYNC_FOLDER,
    report: /loses power.* unsynced data of .*state\.json/u,
  },
  {
    what: "a rename without a sync of the folder",
    fault: "power-loss",
    save: WRITE_AND_SYNC + RENAME,
    report: /loses power.* the rename to .*state\.json/u,
  },
  {
    what: "a file that is overwritten in place",
    fault: "kill",
    save: `fs.writeFileSync("state.json", text, { flush: true });`,
    report: /before it writes to .*state\.json/u,
  },
  {
    what: "a record in two asynchronous writes",
    fault: "kill",
    save: `const file = await fs.promises.open(count === 1 ? "state.tmp" : "state.json", count === 1 ? "w" : "r+");
      await file.write(text.slice(0, -1) + " ");
      await file.write("}", text.length - 1);
      await file.close();
      if (count === 1) ${RENAME}`,
    report: /before it writes to .*state\.json/u,
  },
];

for (const { what, fault, save, report } of WRONG) {
  test(`${fault} finds ${what}, and the report names the file`, async (t) => {
    const { failure } = await simulateCounter(t, [fault], save);
    assert.match(failure?.text ?? "no failure", report);
  });
}

const RIGHT = [
  { what: "a rename without any sync", faults: ["kill"], save: WRITE + RENAME },
  { what: "an atomic replacement", faults: ["kill", "power-loss"], save: WRITE_AND_SYNC + RENAME + SYNC_FOLDER },
  {
    what: "an asynchronous atomic replacement",
    faults: ["kill", "power-loss", "blackout", "disk-stall"],
    save: `const file = await fs.promises.open("state.tmp", "w");
      await file.writeFile(text);
      await file.datasync();
      await file.close();
      await fs.promises.rename("state.tmp", "state.json");
      const folder = await fs.promises.open(".");
      await folder.sync();
      await folder.close();`,
  },
];

for (const { what, faults, save } of RIGHT) {
  test(`${what} survives ${faults.join(", ")}`, async (t) => {
    const { failure } = await simulateCounter(t, faults, save);
    assert.equal(failure, null, failure?.text);
    assert.ok(globalThis.counter.lives > globalThis.counter.runs, "the service has crashed");
  });
}
