import assert from "node:assert/strict";
import { test } from "node:test";
import { SlowMachines } from "../../../packages/cluster/src/health/slow-machines.ts";
import { TestClock } from "../../test-clock.ts";

function start() {
  const clock = new TestClock();
  const warnings: string[] = [];
  const machines = [{ name: "seats", reducer: {} }, { name: "index" }, { name: "quorate.app" }];
  let usedMs = 0;
  let beats = 0;
  const slow = new SlowMachines(
    { clock, machines, warn: (_kind, what) => warnings.push(what) },
    { cpuMs: () => usedMs, pulse: { periodMs: 100, count: () => beats } },
    undefined,
  );
  const tracer = slow.tracer!;
  const compute = (ms: number) => {
    usedMs += ms;
    clock.freeze(ms);
  };
  const wait = (ms: number) => {
    beats += Math.floor(ms / 100);
    clock.freeze(ms);
  };
  const pause = (ms: number) => {
    beats += Math.sign(ms);
    clock.freeze(ms);
  };
  const applyBatch = ({ machine = "seats", commands = 1, cpuMs = 0, waitMs = 0, pausedMs = 0 }) => {
    tracer.enter({ machine: "index", during: "dueMs" });
    for (let count = 0; count < commands; count++) {
      for (const during of ["checkCommand", "dueMs", "apply"]) tracer.enter({ machine, during });
      compute(cpuMs);
      wait(waitMs);
      pause(pausedMs);
    }
    tracer.leave();
  };
  const takeTurns = async (turns: readonly object[]) => {
    for (const { batches = 1, thenMs = 0, ...batch } of turns) {
      for (let count = 0; count < batches; count++) applyBatch(batch);
      await clock.pass(thenMs);
    }
  };
  return {
    clock,
    warnings,
    tracer,
    compute,
    wait,
    pause,
    applyBatch,
    takeTurns,
    notices: () => slow.status().slowMachines ?? "",
  };
}

const times = (count: number, ...turns: object[]) => Array.from({ length: count }, () => turns).flat();

for (const { what, turns, notice } of [
  {
    what: "slow commands",
    turns: times(3, { cpuMs: 150 }),
    notice: /^machine "seats" .* 150 ms with one command\. .*PersistentMap.*$/u,
  },
  {
    what: "many moderate commands in a batch",
    turns: times(3, { commands: 200, cpuMs: 1 }),
    notice: /200 ms with 200 commands/u,
  },
  {
    what: "many moderate batches in a turn",
    turns: times(3, { batches: 100, cpuMs: 2 }),
    notice: /200 ms with 100 commands/u,
  },
  {
    what: "constant synchronous I/O",
    turns: times(4, { machine: "index", waitMs: 150 }),
    notice: /"index" .* no synchronous I\/O/u,
  },
  { what: "I/O in some commands", turns: times(3, { waitMs: 2_000 }, { cpuMs: 1 }), notice: /"seats" .* 200\d ms/u },
  { what: "moderate commands in separate turns", turns: times(50, { cpuMs: 20 }) },
  { what: "a long replay of fast commands", turns: times(3, { commands: 4_000, cpuMs: 0.05 }) },
  { what: "pauses of the process", turns: times(5, { pausedMs: 5_000 }, { cpuMs: 1 }) },
  { what: "one long garbage collection", turns: [{ cpuMs: 5_000 }, ...times(5, { cpuMs: 1 })] },
  { what: "rare garbage collections", turns: times(5, { cpuMs: 200, thenMs: 400_000 }) },
  {
    what: "the time of built-in machines",
    turns: times(3, { machine: "kv", cpuMs: 500 }, { machine: "quorate.app", cpuMs: 500 }),
  },
]) {
  test(`${notice ? "a" : "no"} machine is named for ${what}`, async () => {
    const { takeTurns, notices, warnings } = start();
    await takeTurns(turns);
    assert.match(notices(), notice ?? /^$/u);
    assert.deepEqual(warnings, notice ? [notices()] : []);
  });
}

test("one long snapshot is enough, unless the process was paused", async () => {
  const { clock, tracer, compute, pause, notices } = start();
  compute(5_000);
  tracer.measure("seats", "snapshot", () => pause(9_000));
  tracer.measure("index", "snapshot", () => compute(1_500));
  await clock.settle();
  assert.match(notices(), /^machine "index" .* 1500 ms with a snapshot or audit\. Yield its image lazily.*$/u);
});

test("one restore that waits for I/O is enough", async () => {
  const { clock, tracer, wait, notices } = start();
  tracer.measure("index", "restore", () => wait(8_000));
  await clock.settle();
  assert.match(notices(), /^machine "index" .* 8000 ms with a restore/u);
});

test("the log names a machine ever more rarely, and the status forgets it", async () => {
  const { clock, takeTurns, notices, warnings } = start();
  await takeTurns(times(360, { cpuMs: 10_000 }));
  assert.equal(warnings.length, 6, "in the first hour");
  await clock.pass(600_000);
  assert.equal(notices(), "");
});

test("a batch of fast commands costs three readings of the clock, and no callback", (t) => {
  const { clock, applyBatch } = start();
  t.mock.method(clock, "freeze", () => undefined);
  const readings = t.mock.method(clock, "nowMs");
  t.mock.method(clock, "endOfTurn", assert.fail);
  applyBatch({ commands: 100 });
  assert.equal(readings.mock.callCount(), 3);
});
