import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bytes, imageBytes, LogOfOne } from "../log-of-one.ts";

const kind = fc.constant;
const key = fc.constantFrom("a", "ab", "abc", "b", "ba", "\u{10000}", "\uffff", "z");
const value = fc.constantFrom("", "1", "2", "seven").map(bytes);
const range = fc.constantFrom("", "a", "ab", "b", "\uffff", "q").map((from) => ({ kind: "prefix", from, end: "" }));
const EPHEMERAL = 2;
const put = fc.record({
  kind: kind("put"),
  key,
  value,
  flags: fc.constantFrom(0, EPHEMERAL),
  ttlMs: fc.constantFrom(0, 0, 5, 9),
});
const write = fc.oneof(
  { weight: 5, arbitrary: put },
  fc.record({ kind: kind("delete"), range, limit: kind(0), flags: kind(0) }),
  fc.record({ kind: kind("increment"), key, by: fc.integer({ min: -2, max: 2 }) }),
);
const step = fc.oneof(
  { weight: 10, arbitrary: write },
  fc.record({ kind: kind("transaction"), when: kind([]), operations: fc.array(write), otherwise: kind([]) }),
  fc.record({ kind: kind("advance"), ms: fc.nat(6) }),
  kind({ kind: "end" }),
);

function take(log: LogOfOne, steps): void {
  for (const each of steps) {
    if (each.kind === "advance") log.advanceTo(log.logTimeMs + each.ms);
    else if (each.kind !== "end") log.apply(each);
    else {
      log.endSession(1);
      log.liveSessions.add(1);
    }
  }
}

test("a machine restored from an image goes on as the one it was taken from, to the byte", async () => {
  const steps = fc.array(step, { maxLength: 40, size: "max" });
  await fc.assert(
    fc.property(steps, steps, fc.integer({ min: 1, max: 50 }), (before, after, chunkBytes) => {
      const log = new LogOfOne({ historyRevisionsMax: 10, compactionRevisionsMax: 2, historyBytesMax: 3000 });
      take(log, before);
      const frozen = log.machine.image();
      const atFreezing = imageBytes(log.machine.image());
      const twin = new LogOfOne();
      twin.machine = log.restored(chunkBytes);
      twin.revision = log.revision;
      twin.logTimeMs = log.logTimeMs;
      assert.deepEqual(imageBytes(twin.machine.image()), atFreezing);
      take(log, after);
      take(twin, after);
      assert.deepEqual(imageBytes(twin.machine.image()), imageBytes(log.machine.image()));
      assert.deepEqual(imageBytes(frozen, chunkBytes), atFreezing, "later steps changed a frozen image");
    }),
    { seed: 3, numRuns: 150 },
  );
});
