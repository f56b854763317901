import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { keyed, RANGES_ADDRESS, rangesCommands, READ_KEYS_MAX } from "@quorate/keyed";
import { CallFailure, fromReducer } from "@quorate/machine";
import { ALL_KEYS } from "@quorate/ranges";
import { decide, Group, read, reserve, rooms, sliceOf, write, writesOf } from "../../machine/keyed-group.ts";

const dated = keyed(
  fromReducer({
    name: "dated",
    version: 1,
    initial: 0,
    dates: true,
    apply: (_state, _command, _at, room) => [room.dateMs, 0],
  }),
);
const numbered = (...parts) => parts.map((part, index) => ({ ...part, index }));

for (const [what, part, cause, reason] of [
  ["refuses", write("b", "refuse"), "refused", /^no$/],
  ["throws", write("b", "boom"), "MACHINE_FAULT", /^boom$/],
  ["is not understood", write("b", "nonsense"), "BAD_COMMAND", /^no such command$/],
  ["names no machine", write("b", "x", { address: "other" }), "UNKNOWN_MACHINE", /no machine "other"/],
  ["needs a newer version", write("b", "x", { address: "rooms@2" }), "NOT_ACTIVE", /version 1 is in force/],
  ["names a machine without keys", write("b", "x", { address: "notes" }), "BAD_COMMAND", /has no keys/],
  ["reads a machine without keys", read("b", 0, 1, { machine: "notes" }), "BAD_COMMAND", /has no keys/],
  ["needs the date before it is known", write("b", "x", { address: "dated" }), "NOT_ACTIVE", /date is not known/],
  ["converts keys", write("", { convert: [] }), "MACHINE_FAULT", /cannot convert/],
  ["has another result", write("b", "x", { expected: encodeCbor("y") }), "unmet", /^$/],
  ["has the excluded result", write("b", "x", { expected: encodeCbor("x"), isNegated: true }), "unmet", /^$/],
  ["has read a room that is gone", read("b", 1, 1), "changed", /^$/],
  ["has read too many keys", read("b", READ_KEYS_MAX, 1), "TOO_LARGE", /more than 10000 keys/],
] as const) {
  test(`a part that ${what} aborts its transaction with ${cause}, and nothing changes`, () => {
    const group = new Group({ machines: [rooms, dated] });
    group.call("old", "x");
    const parts = numbered(read("old", 1, group.revision), write("a", "x"), part, write("c", "x"));
    const abort = group.run(decide("t", parts));
    assert.deepEqual([abort.cause, abort.part, group.seen("a")], [cause, 2, ""]);
    assert.match(abort.reason, reason);
    assert.equal(group.faults.length, cause === "MACHINE_FAULT" ? 1 : 0);
  });
}

test("the results of all parts share one limit", () => {
  const group = new Group({ limits: { resultBytesMax: 104 } });
  const abortOf = (length: number) =>
    group.run(reserve("t", numbered(write("a", "x".repeat(50)), write("b", "x".repeat(length)))));
  assert.deepEqual(abortOf(51), { cause: "TOO_LARGE", part: 1, reason: "its results are too large" });
  assert.equal(abortOf(50).kind, "reserved");
});

test("rule 37: a read of as many keys as allowed is checked, and one of a span notices an added room", () => {
  const group = new Group();
  assert.equal(group.outcome(decide("1", [read("a", READ_KEYS_MAX, 1)])), "changed");
  for (const key of ["a", "b"]) group.call(key, "x");
  const outcomeOf = (keys: number) => group.outcome(decide("2", [read("a", keys, group.revision, { span: ALL_KEYS })]));
  assert.deepEqual([1, 2, 3].map(outcomeOf), ["changed", "committed", "changed"]);
});

test("a blocked attempt learns the oldest intent or claim in its way, at its first part", () => {
  const group = new Group();
  const abort = () => group.run(reserve("t", [write("a", "x", { index: 4 }), write("b", "x", { index: 5 })]));
  for (const sinceMs of [8, 7])
    group.run({ kind: "claim", claimant: { id: `${sinceMs}`, sinceMs }, spans: writesOf(2, "b").spans });
  assert.deepEqual(abort(), { cause: "blocked", part: 4, reason: "claimed by a request of time 7" });
  group.run(reserve("1", [read("b", 0, 1)]));
  const { revision } = group;
  group.run(reserve("2", [read("a", 0, 1)]));
  assert.equal(abort().reason, `reserved at revision ${revision}`);
});

test("an attempt is blocked in a closed group, and told if one of its rooms has moved", () => {
  const group = new Group();
  group.run(reserve("1", [write("a", "x")]));
  group.move(sliceOf("b"), new Group({ group: 3 }));
  assert.deepEqual(group.run(reserve("2", [write("a", "x"), write("b", "x")])), {
    cause: "moved",
    part: 0,
    reason: "",
  });
  group.close();
  assert.deepEqual(group.run(reserve("3", [write("b", "x")])), { cause: "blocked", part: 0, reason: "" });
});

test("a timer that is due fires before a part runs, and does not block an attempt that meets no intent", () => {
  const group = new Group();
  const { revision } = group;
  const batch = group.batchOf(
    ["rooms", encodeCbor(["a", 0])],
    [RANGES_ADDRESS, rangesCommands.encode(decide("t", [write("a", "x")]))],
  );
  group.composite.step(batch, () => undefined);
  assert.deepEqual([group.seen("a"), group.revision], ["<fired>x", revision + 3]);
});

for (const [command, during] of [
  ["deep", "checkCommand"],
  ["overflow", "apply"],
] as const) {
  test(`rule 28: a part that exhausts the stack in ${during} stops the step, which names its room`, () => {
    assert.throws(
      () => new Group().run(decide("t", [write("a", command)])),
      (failure) => {
        assert.ok(failure instanceof CallFailure);
        assert.deepEqual(
          [failure.code, failure.call.machine, failure.call.during, failure.call.key],
          ["OUT_OF_RESOURCES", "rooms", during, "a"],
        );
        return true;
      },
    );
  });
}

test("rule 28: a skipped call of a part aborts at that part, and leaves even the claim as it was", () => {
  const claimant = { id: "c", sinceMs: 1 };
  const command = decide("t", numbered(write("a", "x"), write("b", "x")), { claimant });
  const stepWith = (skipped: number[]) => {
    const calls = [];
    const group = new Group({ tracer: { enter: (call) => calls.push({ ...call }), leave() {} } });
    group.run({ kind: "claim", claimant, spans: writesOf(2, "a").spans });
    let reply = "";
    const batch = group.batchOf([RANGES_ADDRESS, rangesCommands.encode(command)]);
    group.composite.step(batch, (_, { bytes }) => (reply = Buffer.from(bytes).toString()), { slot: 1, skipped });
    return { calls, outcome: [reply, group.status().claims] };
  };
  const { calls } = stepWith([]);
  for (const kind of ["checkCommand", "apply"]) {
    const { index } = calls.findLast(({ machine, during }) => machine === "rooms" && during === kind);
    assert.deepEqual(stepWith([index]).outcome, ["MACHINE_FAULT 1 ", 1]);
  }
});
