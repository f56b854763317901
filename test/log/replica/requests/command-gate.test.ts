import assert from "node:assert/strict";
import { test } from "node:test";
import { LOG_LIMITS } from "@quorate/log";
import { sessionCommands } from "@quorate/machine";
import { CommandGate } from "../../../../packages/log/src/replica/requests/command-gate.ts";

/** `apply` proposes and applies all that is ready, at a cost for each command by machine. */
function createGate(limits = LOG_LIMITS) {
  const time = { nowMs: 0 };
  const ready = [];
  const gate = new CommandGate(limits, { nowMs: () => time.nowMs }, (pending) => ready.push(pending));
  let number = 0;
  const add = (count, { session, lane, machine = "costly", isUrgent = false, command = new Uint8Array(9) }) =>
    Array.from({ length: count }, () => {
      const pending = {
        request: { session, number: ++number, lane },
        machine,
        command,
        count: 1,
        bytes: command.length,
        isUrgent,
      };
      gate.add(pending);
      return pending;
    });
  const apply = () => {
    const batch = ready.splice(0);
    const ticket = gate.beginBatch(batch, time.nowMs);
    const tookMs = batch.reduce((sum, { machine }) => sum + (machine === "costly" ? 2 : 0.001), 0);
    time.nowMs += 1 + tookMs;
    gate.endBatch(batch, ticket, "answered");
    gate.applyTimes.learn(tookMs);
    return { batch, tookMs };
  };
  return { gate, ready, add, apply };
}

test("cheap commands do not let a flood of costly ones block the event loop", () => {
  const { ready, add, apply } = createGate();
  add(20_000, { session: 1, machine: "cheap" });
  const sizes = [];
  while (ready.length > 0) sizes.push(apply().batch.length);
  assert.ok(Math.max(...sizes) > 4_000, "cheap commands get large batches");
  add(2_000, { session: 1 });
  while (ready.length > 0) assert.ok(apply().tookMs < 450);
});

test("beside a backlog, a renewal is ready at once, and a polite command after one batch", () => {
  const { gate, ready, add, apply } = createGate();
  add(1_000, { session: 1 });
  const [polite] = add(1, { session: 2 });
  const [renewal] = add(1, { session: 1, isUrgent: true });
  assert.ok(ready.includes(renewal));
  apply();
  assert.ok(ready.includes(polite));
  assert.deepEqual([gate.findBusiest()[0].key, gate.delayMs > 100], [1, true]);
});

test("with batches of 0 bytes, the commands pass one at a time", () => {
  const { add, apply } = createGate({ ...LOG_LIMITS, batchBytesMax: 0 });
  const [first, second] = add(2, { session: 1 });
  assert.deepEqual([apply().batch, apply().batch], [[first], [second]]);
});

test("a flood of urgent commands delays neither other sessions nor their renewals", () => {
  const { ready, add, apply } = createGate();
  add(5_000, { session: 1, isUrgent: true });
  const others = [...add(1, { session: 2 }), ...add(1, { session: 3, isUrgent: true })];
  const first = apply().batch;
  assert.ok(first.length < 200);
  assert.ok(others.every((each) => first.includes(each) || ready.includes(each)));
});

test("a renewal does not wait for the settles of its session", () => {
  const { gate, ready, add } = createGate();
  const urgent = { session: 1, machine: "session", isUrgent: true };
  add(1_000, { session: 1 });
  add(1_000, { ...urgent, command: sessionCommands.encodeSettle(1) });
  const [renewal] = add(1, { ...urgent, command: sessionCommands.encodeRenew() });
  assert.equal(ready.at(-1), renewal);
  for (const { session, command, mayUseReserve } of [
    { session: 1, command: sessionCommands.encodeRenew(), mayUseReserve: true },
    { session: 1, command: sessionCommands.encodeSettle(2), mayUseReserve: false },
    { session: 1, command: sessionCommands.encodeClose(), mayUseReserve: false },
    { session: 2, command: sessionCommands.encodeClose(), mayUseReserve: true },
  ])
    assert.equal(gate.mayUseReserve(session, "session", command), mayUseReserve);
});

test("the commands of a lane keep their order across sessions, and none of them is dropped", () => {
  const { gate, ready, add, apply } = createGate();
  const all = [...add(300, { session: 1, lane: "run-records" }), ...add(1, { session: 2, lane: "run-records" })];
  assert.equal(gate.drop(all[299]), false);
  const applied = [];
  while (ready.length > 0) applied.push(...apply().batch);
  assert.deepEqual(applied, all);
});

test("only a command that is still held can be dropped", () => {
  const { gate, ready, add, apply } = createGate();
  const all = add(300, { session: 1 });
  assert.deepEqual([gate.drop(all[0]), gate.drop(all[200])], [false, true]);
  const applied = [];
  while (ready.length > 0) applied.push(...apply().batch);
  assert.deepEqual([applied, gate.heldCount, gate.heldBytes], [all.toSpliced(200, 1), 0, 0]);
});

test("a leader that takes over a backlog keeps the queue at its slow disk short, and the disk busy", () => {
  const DISK = { syncMs: 5, bytesPerMs: 1_000 };
  for (const commandBytes of [1_000, 8_000, 32_000]) {
    const time = { nowMs: 0 };
    const ready = [];
    const gate = new CommandGate(LOG_LIMITS, { nowMs: () => time.nowMs }, (pending) => ready.push(pending));
    const command = new Uint8Array(commandBytes);
    for (let number = 1; number * commandBytes < 8_000_000; number++)
      gate.add({
        request: { session: number % 32, number },
        machine: "cheap",
        command,
        count: 1,
        bytes: command.length,
        isUrgent: false,
      });
    const writesMs = [];
    while (writesMs.length < 10) {
      const batch = ready.splice(0);
      const ticket = gate.beginBatch(batch, time.nowMs);
      writesMs.push(DISK.syncMs + (batch.length * commandBytes) / DISK.bytesPerMs);
      time.nowMs += writesMs.at(-1);
      gate.endBatch(batch, ticket, "answered");
      gate.applyTimes.learn(0.001 * batch.length);
    }
    const what = `commands of ${commandBytes} bytes: writes of ${writesMs.join(", ")} ms`;
    assert.ok(Math.max(...writesMs) < 300, what);
    assert.ok(Math.min(...writesMs.slice(2)) > 100, what);
  }
});
