import assert from "node:assert/strict";
import { hostname } from "node:os";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { findFailure } from "quorate/sim";
import { writeProject } from "./modules/project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 3, settleSeconds: 0, shrinkSeconds: 0, print() {} };

/** Returns what the processes have pushed to `globalThis.seen` in the last run. */
async function observe(t, options) {
  const seen = (globalThis.seen = []);
  t.after(() => delete globalThis.seen);
  const { failure } = await findFailure({ ...CALM, begin: () => void (seen.length = 0), ...options });
  assert.equal(failure, null, failure?.text);
  return seen;
}

const PLACES = {
  "the main function": (end) => end(),
  "a timer": (end: () => void) => void setTimeout(end, 1),
  "a microtask": (end) => queueMicrotask(end),
  "a tick": (end) => process.nextTick(end),
  "a promise that nobody awaits": (end) => void sleep(1).then(end),
  "an async listener"(end, net) {
    net.listen(async () => end());
    net.send("job", "end");
  },
};

for (const [place, enter] of Object.entries(PLACES)) {
  test(`process.exit in ${place} ends one life, and only a failure has a successor`, async (t) => {
    async function job({ number, net }) {
      const { seen } = globalThis;
      seen.push(number);
      enter(() => seen.push(process.exit(number === 1 ? 3 : 0)), net);
      await sleep(900);
      seen.push("still alive");
    }
    const invariants = [async () => (globalThis.seen.push("checked"), null)];
    assert.deepEqual(await observe(t, { processes: { job }, invariants }), [1, 2, "checked"]);
  });
}

test("a run fails if an invariant exits, or if a process fails at each start", async () => {
  const checked = await findFailure({ ...CALM, clients: [async () => {}], invariants: [async () => process.exit(0)] });
  assert.match(checked.failure.witness, /ends the process at/u);
  const looping = await findFailure({ ...CALM, processes: { job: async () => process.exit(2) } });
  assert.match(looping.failure.text, /exits with the code 2/u);
});

test("each process has a host name, and each life a pid", async (t) => {
  const real = [hostname(), process.pid];
  async function main({ number }) {
    globalThis.seen.push({ host: hostname(), pid: process.pid });
    if (number === 1) process.kill(process.pid);
  }
  const seen = await observe(t, { processes: { "Web 1": main, b: main } });
  assert.deepEqual(
    seen.map(({ host }) => host).sort((one, other) => one.localeCompare(other)),
    ["b", "web-1", "web-1"],
  );
  assert.equal(new Set(seen.map(({ pid }) => pid)).size, 3);
  assert.deepEqual([hostname(), process.pid], real);
});

test("a dead module runs its exit listeners, and neither handlers nor pending work", async (t) => {
  const job = writeProject(t, {
    "job.mjs": `process.on("exit", (code) => seen.push(code));
      export default async () => {
        Promise.resolve().then(() => seen.push("then")); process.nextTick(() => seen.push("tick")); queueMicrotask(() => seen.push("task"));
        (async () => { await null; seen.push("await"); })(); (async () => { for await (const each of ["loop"]) seen.push(each); })();
        try { process.exit(); } catch { seen.push("catch"); } finally { seen.push("finally"); }
      };`,
  });
  assert.deepEqual(await observe(t, { processes: { job } }), [0]);
});

test("a crash between a send and a write to a fake database is found", async () => {
  let next, mailed;
  const markSent = async () => void (next += 1);
  const { failure } = await findFailure({
    ...CALM,
    seeds: 100,
    faults: ["kill"],
    begin: () => void ([next, mailed] = [0, new Set()]),
    processes: {
      async outbox({ net, isLoaded }) {
        for (; isLoaded(); await sleep(100)) {
          net.send("mailer", next);
          await markSent();
        }
      },
      mailer: async ({ net, violated }) => net.listen((id) => (mailed.has(id) ? violated("twice") : mailed.add(id))),
    },
  });
  assert.equal(failure?.witness, "twice");
});

const AFTER_FATAL_SENDS = [
  { code: `send(); seen.push("check"); await new Promise(() => {});`, runs: ["check"] },
  { code: `[1, 2].forEach(() => send()); await write();`, runs: [] },
  { code: `await (async () => send())(); await write();`, runs: [] },
  { code: `await new Promise(() => send()).catch(write);`, runs: [] },
  { code: `try { send(); await new Promise(() => {}); } catch { await write(); }`, runs: [] },
];

test("after a fatal send, checks are updated, but nothing is awaited and nothing fails", async (t) => {
  for (const { code, runs } of AFTER_FATAL_SENDS) {
    const url = writeProject(t, {
      "job.mjs": `export default async ({ net, faults, number }) => {
        const send = () => net.send("job", 1), write = async () => seen.push("write");
        if (number === 1) { faults.crash(); ${code} }
      };`,
    });
    for (const job of [url, (await import(url.href)).default])
      assert.deepEqual(await observe(t, { processes: { job } }), runs, `${typeof job}: ${code}`);
  }
});
