import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import { MemoryDisk } from "../../../../packages/log/src/disk/memory-disk.ts";
import {
  readRulings,
  RulingFile,
  type StoredRulings,
} from "../../../../packages/log/src/replica/context/ruling-file.ts";
import { Turns } from "../../turns.ts";
import { assertCases, Calls } from "../fakes.ts";

const ONE = [{ slot: 5, index: 1, origin: 1, state: "renounced", what: "a call" }] as const;
const TWO = [{ ...ONE[0], state: "skipped" }] as const;

function start() {
  const [turns, calls] = [new Turns(), new Calls()];
  const disk = new MemoryDisk({ runLater: turns.later });
  const read = () => turns.finish<StoredRulings>((done) => readRulings(disk, done));
  const file = new RulingFile(disk, turns, read());
  file.onDurable = calls.of("durable");
  return { turns, calls, disk, file, read };
}

function startWithRuling() {
  const started = start();
  started.file.set(1, ONE);
  started.turns.run();
  return started;
}

test("a ruling binds at once, and is durable when both copies have it; changes meanwhile follow", () => {
  const { turns, calls, disk, file, read } = start();
  turns.run();
  assert.deepEqual(disk.paths(), []);
  file.set(1, ONE);
  file.set(2, TWO);
  assert.deepEqual([file.latest(1), file.durable(1), turns.pending], [ONE, [], 1]);
  turns.run();
  assert.deepEqual(
    [calls.take(), file.durable(2), disk.paths()],
    [["durable 1", "durable 2"], TWO, ["rulings", "rulings.copy"]],
  );
  assert.deepEqual(Object.fromEntries(read().durable), { 1: ONE, 2: TWO });
});

test("a failed write is retried after a pause", () => {
  const { turns, disk, file } = start();
  disk.bytesMax = 0;
  file.set(1, ONE);
  turns.advance(500);
  file.set(1, TWO);
  turns.run();
  disk.bytesMax = Infinity;
  turns.advance(100);
  assert.deepEqual([file.error?.code, file.durable(1)], ["DISK_FULL", []]);
  turns.advance(10_000);
  assert.deepEqual([file.error, file.durable(1)], [null, TWO]);
});

test("closing waits for the write in progress, and starts no other", () => {
  const { turns, calls, file, read } = start();
  file.set(1, ONE);
  file.close(calls.of("closed"));
  assert.deepEqual(calls.take(), []);
  turns.run();
  file.set(1, TWO);
  turns.run();
  assert.deepEqual([calls.take(), read().latest.get(1)], [["closed"], ONE]);
});

test("closing leaves no timer for a retry", () => {
  const { turns, calls, disk, file } = start();
  disk.bytesMax = 0;
  file.set(1, ONE);
  turns.run();
  file.close(calls.of("closed"));
  assert.deepEqual([calls.take(), turns.next()], [["closed"], false]);
});

test("one good copy binds the node but is not durable, and without one the node starts only if no peer can have heard", () => {
  const outcomeOf = (states: readonly string[]) => {
    const { disk, read } = startWithRuling();
    for (const [index, path] of ["rulings", "rulings.copy"].entries()) {
      if (states[index] === "damaged") disk.flipBit(path, 30, 0);
      if (states[index] === "unreadable") disk.makeBlockUnreadable(path, 0);
      if (states[index] === "missing") disk.deleteDurably(path);
    }
    try {
      const { latest, durable } = read();
      return [latest.get(1), durable.get(1)];
    } catch (error) {
      return error.code;
    }
  };
  assertCases(outcomeOf, [
    [
      ["good", "good"],
      [ONE, ONE],
    ],
    [
      ["damaged", "good"],
      [ONE, undefined],
    ],
    [
      ["unreadable", "good"],
      [ONE, undefined],
    ],
    [
      ["good", "missing"],
      [ONE, undefined],
    ],
    [
      ["damaged", "missing"],
      [undefined, undefined],
    ],
    [["damaged", "damaged"], "LOG_CORRUPT"],
  ]);
});

test("rulings of a newer format, or that cannot be read now, are not taken for none", () => {
  const { disk, read } = startWithRuling();
  for (const failing of ["list", "open"]) {
    disk.fault = ({ kind }) => (kind === failing ? { kind: "shortage", position: 0 } : null);
    assert.throws(read, { code: "OVERLOADED" });
  }
  disk.fault = () => null;
  const text = "quorate rulings 2\n[]\n";
  disk.overwrite("rulings", 0, Buffer.from(`${text}${crc32c(Buffer.from(text)).toString(16).padStart(8, "0")}\n`));
  assert.throws(read, { code: "LOG_NEWER" });
});
