import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import nodeCrypto, { randomBytes, randomInt } from "node:crypto";
import { once } from "node:events";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { promisify, types } from "node:util";
import * as fc from "fast-check";
import { fromReducer } from "quorate";
import { readRepro, findFailure, writeFailure } from "quorate/sim";
import { withSourceLines } from "../source-lines.ts";

const ONE_RUN = { faults: [], seeds: 1, seconds: 1, settleSeconds: 0, print() {} };
const runAlone = (client, options = {}) => findFailure({ ...ONE_RUN, nodes: 1, clients: [client], ...options });

test("timers are virtual in a client, also in the callbacks of a lock", async () => {
  const { failure } = await runAlone(async (q, { faults }) => {
    const began = [Date.now(), performance.now(), new Date().getTime()];
    let ticks = 0;
    const interval = setInterval(() => ticks++, 1_100);
    clearTimeout(setTimeout(() => assert.fail("a timer was not cleared"), 5));
    clearTimeout(Number(setTimeout(() => assert.fail("a number did not clear its timer"), 5).unref()));
    assert.equal(await sleep(1_000, "value"), "value");
    await promisify(setTimeout)(1_000);
    await once(AbortSignal.timeout(1_000), "abort");
    await assert.rejects(sleep(9_000, 0, { signal: AbortSignal.timeout(1_000) }), { name: "AbortError" });
    clearInterval(interval);
    const passed = [Date.now(), performance.now(), new Date().getTime()].map((ms, index) =>
      Math.round(ms - began[index]),
    );
    assert.deepEqual({ passed, ticks }, { passed: [4_000, 4_000, 4_000], ticks: 3 });
    const held = await q.lock.acquire("a");
    faults.disconnect(20_000);
    await new Promise((resolve) => held.signal.addEventListener("abort", () => setTimeout(resolve, 1)));
  });
  assert.equal(failure?.text, undefined);
});

test("chance follows the seed in concurrent simulations, and all is real outside of them", async () => {
  let hasBegun = false;
  const drawWith = async (seed) => {
    let drawn;
    const client = async () =>
      void (drawn = [Math.random(), crypto.randomUUID(), randomBytes(8).toString("hex"), randomInt(1e9)]);
    assert.equal(
      (await runAlone(client, { seed, settleSeconds: 60, begin: () => void (hasBegun = true) })).failure,
      null,
    );
    return drawn;
  };
  const beganMs = Date.now();
  const all = Promise.all([1, 1, 2].map(drawWith));
  while (!hasBegun) await nextTurn();
  assert.ok(Date.now() >= beganMs && new Date().getTime() >= beganMs && Math.random() < 1);
  const [one, same, other] = await all;
  assert.deepEqual(one, same);
  assert.ok(one.every((value, index) => value !== other[index]));
  assert.ok(Date.now() >= beganMs && new Date().constructor === Date);
});

test("each function of node:crypto for random values follows the seed", async () => {
  const calls = {
    getRandomValues: [() => [new Uint32Array(4)]],
    randomFillSync: [
      () => [new ArrayBuffer(8)],
      () => [new DataView(new ArrayBuffer(16)), 2, 8],
      () => [new BigInt64Array(3), 1],
    ],
    randomFill: [() => [new ArrayBuffer(8)]],
    randomInt: [() => [2 ** 40]],
    randomUUID: [() => []],
    randomUUIDv7: [() => []],
  };
  const names = Object.getOwnPropertyNames(nodeCrypto).filter((name) => /random|rng/iu.test(name));
  const draw = (name) => {
    const source = name === "randomFill" ? promisify(nodeCrypto[name]) : nodeCrypto[name];
    return (calls[name] ?? [() => [8]]).map(async (values) => ({ name, value: await source(...values()) }));
  };
  const runs = [];
  const client = async () => void runs.push(await Promise.all(names.flatMap(draw)));
  const { failure } = await runAlone(client, { nodes: 0, seeds: 2 });
  assert.equal(failure, null, failure?.text);
  const [first, repeated, other] = runs;
  assert.deepEqual(first, repeated);
  for (const [index, drawn] of first.entries()) assert.notDeepEqual(drawn, other[index]);
});

test("the Date constructor is replaced only for the code of a run, where a stored Date.now is virtual", async () => {
  const { now } = Date;
  const isReal = () => !types.isProxy(Date) && new Date().constructor === Date;
  const isRealOutside = AsyncResource.bind(isReal);
  const seen = new Set();
  assert.ok(isReal(), "before a run");
  const { failure } = await runAlone(async () => {
    const beganMs = now();
    await sleep(1_000);
    assert.deepEqual([now() - beganMs, new Date().getTime()], [1_000, now()]);
    assert.equal(Object.assign(Object.create(Date.prototype), { constructor: Map }).constructor, Map);
    assert.equal(new Date().constructor, Date);
    assert.ok(isRealOutside(), "beside a run");
    seen.add(Date);
  });
  assert.equal(failure?.text, undefined);
  assert.equal(seen.size, 1, "a run and its repetition have the same Date");
  assert.ok(isReal(), "after a run");
});

test("real I/O fails with its line", async () => {
  const starting = await runAlone(async () => void execFileSync(process.execPath, ["-v"]));
  assert.match(
    withSourceLines(starting.failure.witness, import.meta.filename),
    /starts a real process or thread at «.*\["-v"\]/u,
  );
});

test("a reducer reads the time of the leader, as on a real node", async () => {
  const apply = (_state, _command, at) => [Date.now(), [new Date().getTime(), performance.now() - at.logTimeMs]];
  const clock = fromReducer({ name: "clock", version: 1, initial: 0, apply });
  const client = async (q) => {
    const [dateMs, aheadOfLogMs] = await q.machine(clock).call(1);
    assert.deepEqual([dateMs, aheadOfLogMs], [await q.machine(clock).read(), 0]);
    assert.ok(Math.abs(dateMs - Date.now()) < 60_000);
  };
  assert.equal((await runAlone(client, { machines: [clock] })).failure?.text, undefined);
});

test("a script causes each fault, and the summary says what was met and what was not", async () => {
  const printed = [];
  async function client(q, { faults, hit, number }) {
    if (number === 1) await faults.crash();
    const held = await q.lock.acquire("a");
    await faults.pause(15_000);
    if (held.state === "lost") hit("late holder");
    await q.kv.put("count", "0");
    faults.loseReply();
    await assert.rejects(q.kv.increment("count"), { code: "DEADLINE", outcome: "unknown" });
    await faults.kill("leader", 100);
    await faults.cutOff("leader");
    assert.equal((await q.kv.get("count")).text, "1");
    const beforeMs = Date.now();
    faults.skipTime(3_600_000);
    assert.equal(Date.now() - beforeMs, 3_600_000);
    assert.throws(() => faults.kill(4), { code: "BAD_OPTION" });
  }
  const options = { nodes: 3, conditions: ["late holder", "refund"], print: (text) => printed.push(text) };
  const { failure, counts } = await runAlone(client, options);
  assert.equal(failure?.text, undefined);
  for (const name of ["locks lost", "unknown outcomes", "clients killed", "clients paused", "late holder"])
    assert.equal(counts[name], 1, name);
  assert.match(
    printed.join(),
    /^simulate: no failure in 1 run with 4 calls, of which 3 succeeded\n.*locks lost: 1.*\n {2}Your code never met: .*refund$/u,
  );
});

test("a drawn value shrinks, and the failure is saved with its picture and replayed", async (t) => {
  async function client(q, { draw, isLoaded, violated }) {
    while (isLoaded()) {
      const list = draw(fc.array(fc.nat(1_000)));
      const isStored = await q.kv.put("list", list.join()).then(Boolean, () => false);
      if (isStored && list.length > 2) return violated(list.join());
    }
  }
  const { failure } = await runAlone(client, { shrinkSeconds: Infinity });
  assert.match(
    withSourceLines(failure.text, import.meta.filename),
    /^U1 in seed 1: 0,0,0\n.* client 1 draws \[0,0,0\] +\(«const list = draw\(.*»\)\n.* client 1: kv\.put\("list", "0,0,0"\) → .*\(«const isStored = .*»\)$/u,
  );
  const folder = mkdtempSync(join(tmpdir(), "quorate-failure-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [repro, , page] = writeFailure(folder, failure);
  assert.match(readFileSync(page, "utf8"), /kv\.put\(/u);
  assert.deepEqual((await runAlone(client, { replay: readRepro(repro) })).failure, failure);
});

test("a long report keeps the calls and notes with the id that the invariant names", async () => {
  async function client(q, { note }) {
    for (let seat = 0; seat < 40; seat++) {
      await q.kv.put(`seat ${seat}.`, "sold");
      note(`mails the ticket for seat ${seat}.`);
    }
  }
  const invariants = [async () => '"seat 3." is wrong'];
  const { failure } = await findFailure({ clients: [client], invariants, faults: [], nodes: 1, shrinkSeconds: 0 });
  assert.match(
    withSourceLines(failure.text, import.meta.filename),
    /put\("seat 3\.".*\(«await q\.kv\.put\(`seat .*\n.*client 1 mails the ticket for seat 3\. +\(«note\(`mails /u,
  );
  assert.doesNotMatch(failure.text, /seat 20/u);
});
