import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed, RANGES_ADDRESS, rangesCommands, rangesResults } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { ALL_KEYS } from "@quorate/ranges";
import {
  ALL_ROOMS,
  attempt,
  decide,
  Group,
  read,
  recorder,
  reserve,
  reserveSlice,
  resolve,
  rooms,
  sliceOf,
  socialRooms,
  write,
  writesOf,
} from "../../machine/keyed-group.ts";

const STANDBY = { hasStandby: true };
const claimant = { id: "c", sinceMs: 5 };
const pause = { kind: "pause", id: "p", ttlMs: 100 };
const twoGroups = () => [new Group(), new Group({ group: 3 })];
const assign = (slice, group: number) => ({ machine: slice.machine, ...slice.span, group });
const repair = (closedAt: number, fields = {}) => ({
  kind: "repair",
  closedAt,
  commits: [],
  assignments: [],
  ...fields,
});
const receiptsOf = (group: Group) => group.report({ kind: "receipts", offset: 0 });
const twoMachines = [rooms, keyed(fromReducer({ ...recorder, name: "halls" }))];

test("with a standby, reserve names the keys that it changes, but not those that it reads", () => {
  const group = new Group();
  const writes = (id: string, ...parts) => group.run(reserve(id, parts, { attempt: attempt(id, STANDBY) })).writes;
  assert.deepEqual(writes("1", write("a", "x"), read("b", 0, 1)), [writesOf(2, "a")]);
  assert.deepEqual(writes("2", read("b", 0, 1)), []);
});

for (const [what, command, outcome, claims] of [
  ["a reserve keeps its claim", reserve("t", [write("a", "x")]), "reserved", 1],
  ["a reserve that may pass later keeps its claim", reserve("t", [read("a", 1, 1)]), "changed", 1],
  ["a refused reserve drops its claim", reserve("t", [write("a", "refuse")]), "refused", 0],
  ["a commit drops its claim", decide("t", [write("a", "x")]), "committed", 0],
  ["a decide that may pass later keeps its claim", decide("t", [read("a", 1, 1)]), "changed", 1],
  ["a refused decide drops its claim", decide("t", [write("a", "refuse")]), "refused", 0],
  ["a reserved slice drops its claim", reserveSlice("t", ALL_ROOMS), "slice-reserved", 0],
] as const) {
  test(`rule 38: ${what}`, () => {
    const group = new Group();
    group.run({ kind: "claim", claimant, spans: writesOf(2, "a").spans });
    assert.deepEqual([group.outcome({ ...command, claimant }), group.status().claims], [outcome, claims]);
  });
}

test("rule 38: the claim of an intent ends with its commit, and outlives its abort", () => {
  const claimsAfter = (committedAt: number) => {
    const group = new Group();
    group.run(reserve("t", [write("a", "x")], { claimant }));
    group.run(resolve("t", committedAt));
    return group.status().claims;
  };
  assert.deepEqual([claimsAfter(1), claimsAfter(0)], [0, 1]);
});

test("rule 38: a claim before a read holds back writers but not readers, until it is withdrawn", () => {
  const group = new Group();
  group.run({ kind: "claim", claimant, spans: writesOf(2, "a").spans });
  assert.deepEqual(
    [group.outcome(decide("1", [read("a", 0, 1)])), group.outcome(decide("2", [write("a", "x")]))],
    ["committed", "blocked"],
  );
  group.run({ kind: "unclaim", id: "c" });
  assert.equal(group.outcome(decide("3", [write("a", "x")])), "committed");
});

test("a transaction within one group leaves no outcome, and neither a pause nor an inquiry stops it", () => {
  const group = new Group();
  group.run({ kind: "inquire", attempt: attempt("t") });
  group.run(pause);
  assert.equal(group.outcome(decide("t", [write("a", "x")], { votes: [] })), "committed");
  assert.deepEqual([group.status().outcomes, group.status().isEntangled], [0, false]);
});

test("a decide reports the earliest part that fails in any group, and runs no later part", () => {
  const group = new Group();
  const abort = { cause: "unmet", part: 1, reason: "" };
  assert.deepEqual(group.run(decide("1", [write("a", "refuse")], { abort })), {
    cause: "refused",
    part: 0,
    reason: "no",
  });
  assert.deepEqual(group.run(decide("2", [write("a", "x")], { abort })), abort);
  assert.deepEqual(group.run(decide("3", [write("a", "boom", { index: 2 })], { abort })), abort);
  assert.equal(group.outcome(decide("4", [], { abort: { ...abort, part: 0 } })), "unmet");
  assert.deepEqual([group.seen("a"), group.faults], ["", []]);
});

test("a transaction commits only if its reply fits into a result", () => {
  const command = decide("t", [write("a", "x".repeat(100))]);
  const { length } = rangesResults.encode(new Group().run(command));
  const outcomeWithin = (resultBytesMax: number) => new Group({ limits: { resultBytesMax } }).outcome(command);
  assert.deepEqual([outcomeWithin(length), outcomeWithin(length - 1)], ["committed", "TOO_LARGE"]);
});

test("rule 35: after an inquiry, an attempt commits only if it began at a later revision", () => {
  const group = new Group();
  const began = (beganAt: number) => ({ attempt: attempt("t", { beganAt }) });
  assert.deepEqual(group.run({ kind: "inquire", ...began(50) }), { kind: "verdict", committedAt: 0 });
  assert.equal(group.revision, 51, "new attempts must begin above the bound");
  group.run({ kind: "inquire", ...began(7) });
  assert.deepEqual(
    [group.outcome(decide("t", [], began(50))), group.outcome(decide("t", [], began(51)))],
    ["late", "committed"],
  );
});

test("standby rule 13: a commit leaves a receipt only if it changes several groups", () => {
  const own = { attempt: attempt("t", { coordinator: 2, ...STANDBY }) };
  for (const [parts, writes] of [
    [[write("a", "x")], []],
    [[read("a", 0, 1)], [writesOf(4, "b")]],
  ]) {
    const group = new Group();
    assert.equal(group.run(decide("t", parts, { ...own, writes })).writes, undefined);
    assert.equal(group.status().receipts, 0);
  }
  const group = new Group();
  const writes = [writesOf(2, "a"), writesOf(4, "b")];
  assert.deepEqual(group.run(decide("t", [write("a", "x")], { ...own, writes: [writes[1]] })).writes, writes);
  const committedAt = group.revision;
  assert.deepEqual(receiptsOf(group).page, [{ id: "t", coordinator: 2, committedAt, writes }]);
  assert.deepEqual(group.run({ kind: "inquire", ...own }), { kind: "verdict", committedAt, writes });
});

test("standby rule 13: a coordinator offers to release the receipts that all participants have", () => {
  const group = new Group();
  const commit = (id: string, fields = {}) => {
    group.run(decide(id, [write("a", "x")], { attempt: attempt(id, { coordinator: 2 }), ...fields }));
    return group.revision;
  };
  commit("without receipts");
  const [first, second] = ["1", "2"].map((id) => commit(id, { writes: [writesOf(4, "b")] }));
  const releasable = () => group.unfinished().releasable;
  assert.deepEqual(releasable(), { upTo: first - 1, groups: [4] });
  group.run({ kind: "forget", ids: ["1", "2"] });
  assert.deepEqual(releasable(), { upTo: second, groups: [4] });
  group.run({ kind: "release", coordinator: 4, upTo: 99 });
  assert.deepEqual([releasable(), group.status().receipts], [{ upTo: second, groups: [4] }, 2]);
  group.run({ kind: "release", coordinator: 2, upTo: second });
  assert.deepEqual([releasable(), group.status().receipts], [null, 0]);
});

test("standby rule 13: a participant keeps a receipt only if it has changed keys", () => {
  const group = new Group();
  for (const [id, writes] of [
    ["writer", [writesOf(2, "a"), writesOf(3, "b")]],
    ["reader", [writesOf(3, "b"), writesOf(4, "c")]],
    ["plain", undefined],
  ]) {
    group.run(reserve(id, [write("a", "x")]));
    group.run(resolve(id, 7, writes));
  }
  assert.deepEqual(
    receiptsOf(group).page.map(({ id, coordinator, committedAt }) => [id, coordinator, committedAt]),
    [["writer", 3, 7]],
  );
});

const FROZEN = [
  ["forget", { kind: "forget", ids: [] }, "declined"],
  ["release", { kind: "release", coordinator: 3, upTo: 1 }, "declined"],
  ["release-slice", { kind: "release-slice", id: "m" }, "declined"],
  ["the resolve of a commit", resolve("t"), "declined"],
  ["the resolve of an abort", resolve("t", 0), "done"],
  ["inquire", { kind: "inquire", attempt: attempt("t") }, "verdict"],
  ["clear-halves", { kind: "clear-halves" }, "done"],
] as const;

for (const [what, command, whilePaused] of FROZEN) {
  test(`rules 43 and 44: a closed group declines ${what}, and a paused one answers "${whilePaused}"`, () => {
    const [open, paused, closed] = [new Group(), new Group(), new Group()];
    for (const group of [open, paused, closed]) group.run(reserve("t", [write("a", "x")]));
    paused.run(pause);
    closed.close();
    assert.notEqual(open.outcome(command), "declined");
    assert.deepEqual([paused.outcome(command), closed.outcome(command)], [whilePaused, "declined"]);
  });
}

test("rule 43: a pause ends when it is resumed", () => {
  const group = new Group();
  group.run(pause);
  assert.deepEqual(
    [1, 2].map(() => group.outcome({ kind: "resume", id: "p" })),
    ["done", "declined"],
  );
  assert.equal(group.outcome(decide("t", [])), "committed");
});

test("halves are kept by id until they are cleared", () => {
  const group = new Group();
  const half = (id: string) => ({ id, applied: [writesOf(2, "a")], lost: [writesOf(3, "b")] });
  group.run({ kind: "add-halves", halves: [half("1"), half("2"), half("1")] });
  group.restart();
  assert.deepEqual(group.report({ kind: "halves", offset: 1 }).page, [half("2")]);
  group.run({ kind: "clear-halves" });
  assert.deepEqual(group.report({ kind: "halves", offset: 0 }).page, []);
});

test("a slice that is in use is claimed for the move, unless sessions pin it or it has moved", () => {
  const group = new Group({ machines: [socialRooms] });
  const tryToMove = (key: string, endsSessions: boolean) => [
    group.outcome(reserveSlice("m", sliceOf(key), { claimant, endsSessions })),
    group.status().claims,
  ];
  group.call("a", "x");
  group.move(sliceOf("gone"), new Group({ group: 3 }));
  group.run(reserve("t", [write("a", "y"), write("b", "y")]));
  assert.deepEqual(tryToMove("a", true), ["blocked", 1]);
  assert.deepEqual(tryToMove("a", false), ["pinned", 0]);
  assert.deepEqual(tryToMove("b", false), ["blocked", 1]);
  assert.deepEqual(tryToMove("gone", false), ["moved", 0]);
  assert.deepEqual(tryToMove("free", false), ["slice-reserved", 0]);
});

test("an export may arrive in pieces, which must follow each other", () => {
  const [source, target] = twoGroups();
  source.call("a", "x");
  const whole = source.export(sliceOf("a"), target);
  const upload = (offset: number) =>
    target.outcome({ kind: "upload", id: "move", offset, bytes: whole.rest.slice(offset, offset + 4) });
  assert.deepEqual([4, 0, 0, 8, 4].map(upload), ["declined", "done", "declined", "declined", "done"]);
  target.restart();
  assert.equal(target.outcome({ ...whole, uploaded: 8, rest: whole.rest.slice(8) }), "committed");
  assert.deepEqual([target.seen("a"), target.status().uploads], ["x", 0]);
});

for (const [what, interrupt, uploads] of [
  ["survives 7,999 ms", (target) => target.log.pass(7_999), 1],
  ["expires after 8 s", (target) => target.log.pass(8_000), 0],
  ["ends with an inquiry", (target) => target.run({ kind: "inquire", attempt: attempt("move", { beganAt: 0 }) }), 0],
] as const) {
  test(`an upload ${what}, and an import needs all its pieces`, () => {
    const [source, target] = twoGroups();
    const whole = source.export(sliceOf("a"), target);
    target.run({ kind: "upload", id: "move", offset: 0, bytes: whole.rest });
    interrupt(target);
    assert.equal(target.status().uploads, uploads);
    const outcome = target.outcome({ ...whole, uploaded: whole.rest.length, rest: new Uint8Array(0) });
    assert.equal(outcome, uploads === 1 ? "committed" : "late");
  });
}

for (const [what, prepare, cause] of [
  ["is paused", (target) => target.run(pause), "blocked"],
  ["is closed", (target) => target.close(), "blocked"],
  ["has answered an inquiry", (target) => target.run({ kind: "inquire", attempt: attempt("move") }), "late"],
  ["owns the slice still", (target) => new Group().move(sliceOf("a"), target, "earlier"), "blocked"],
] as const) {
  test(`a group that ${what} refuses an import`, () => {
    const [source, target] = twoGroups();
    const command = source.export(sliceOf("a"), target);
    prepare(target);
    assert.equal(target.outcome(command), cause);
  });
}

test("an export that cannot be read is reported as a fault, and the target does not own its slice", () => {
  const [source, target] = twoGroups();
  const command = { ...source.export(sliceOf("a"), target), rest: new Uint8Array([0]) };
  assert.deepEqual(
    [target.outcome(command), target.faults.length, target.call("a", "x")],
    ["MACHINE_FAULT", 1, "WRONG_GROUP"],
  );
});

test("standby rule 14: while a source keeps a slice, it moves no other, and that one cannot return", () => {
  const [source, target] = twoGroups();
  source.move(sliceOf("b"), target, "plain");
  source.move(sliceOf("a"), target, "kept", STANDBY);
  source.restart();
  assert.deepEqual(source.unfinished().keptSlices, [
    { id: "kept", slice: sliceOf("a"), target: 3, revision: source.revision - 1 },
  ]);
  assert.equal(source.outcome(reserveSlice("next", sliceOf("c"))), "standby");
  target.move(sliceOf("b"), source, "other");
  const back = target.export(sliceOf("a"), source, "back");
  assert.equal(source.outcome(back), "standby");
  source.run({ kind: "release-slice", id: "kept" });
  assert.equal(source.outcome(back), "committed");
});

test("standby rule 14: a kept slice does not hold back the same keys of another machine", () => {
  const [source, target] = [2, 3].map((group) => new Group({ group, machines: twoMachines }));
  source.move(sliceOf("a", "halls"), target, "1");
  source.move(sliceOf("a"), target, "2", STANDBY);
  assert.equal(source.outcome(target.export(sliceOf("a", "halls"), source, "3")), "committed");
});

test("rule 44: a repair opens a group only from the closing that it has planned for", () => {
  const group = new Group();
  assert.equal(group.outcome(repair(0)), "declined");
  const first = group.close({ lastRevision: 1, mayLackEntries: true });
  assert.deepEqual(group.status().closing, { at: first, lastRevision: 1, mayLackEntries: true, mayLackReceipts: true });
  const second = group.close();
  assert.deepEqual([group.outcome(repair(first)), group.call("a", "x")], ["declined", "OVERLOADED"]);
  assert.deepEqual([group.outcome(repair(second)), group.call("a", "x")], ["done", "x"]);
});

test("rule 44: a repair commits the intents that it names, even in a pause, and aborts the others", () => {
  const group = new Group();
  for (const key of ["a", "b", "c"]) group.run(reserve(key, [write(key, "x")]));
  group.run(resolve("c", 1, [writesOf(2, "c"), writesOf(3, "d")]));
  group.run(pause);
  group.run(repair(group.close(), { commits: [{ id: "a", committedAt: 1 }] }));
  const { intents, pauses, receipts, isClosed } = group.status();
  assert.deepEqual([group.seen("a"), group.seen("b"), intents, pauses, receipts, isClosed], ["x", "", 0, 0, 0, false]);
});

test("rule 44: neither an attempt nor a read from before a repair can commit", () => {
  const group = new Group();
  group.run(repair(group.close()));
  const { revision } = group;
  const outcomeOf = (beganAt: number, readAt: number) =>
    group.outcome(decide("t", [read("a", 0, readAt)], { attempt: attempt("t", { beganAt }) }));
  assert.equal(outcomeOf(revision - 1, revision), "late");
  assert.equal(outcomeOf(revision, revision - 1), "changed");
  assert.equal(outcomeOf(revision, revision), "committed");
});

test("rule 44: a repair drops the rooms that it assigns to another group, and keeps the group's own", () => {
  const group = new Group();
  for (const key of ["a", "b"]) group.call(key, "x");
  const assignments = [
    assign(sliceOf("a"), 3),
    assign(sliceOf("b"), 2),
    assign(sliceOf("b", "unknown"), 3),
    assign(sliceOf("b", "notes"), 3),
  ];
  assert.equal(group.outcome(repair(group.close(), { assignments })), "done");
  assert.deepEqual(
    [group.call("a", "y"), group.call("b", "y"), group.status().sizes[0].keys],
    ["WRONG_GROUP", "xy", 1],
  );
});

for (const [what, assignments, seen, keys] of [
  ["takes back a kept slice that it gets", [assign(sliceOf("a"), 2)], "xy", 1],
  ["discards a kept slice that nobody gets", [assign(sliceOf("b"), 2)], "WRONG_GROUP", 0],
  [
    "discards a kept slice that another group gets",
    [assign(sliceOf("a"), 3), assign(sliceOf("b"), 2)],
    "WRONG_GROUP",
    0,
  ],
] as const) {
  test(`standby rule 14: in a repair, a source ${what}`, () => {
    const [source, target] = twoGroups();
    source.call("a", "x");
    source.move(sliceOf("a"), target, "kept", STANDBY);
    source.run(repair(source.close(), { assignments }));
    assert.deepEqual(
      [source.status().keptSlices, source.status().sizes[0].keys, source.call("a", "y")],
      [0, keys, seen],
    );
  });
}

test("rule 44: a span without a copy starts empty", () => {
  const group = new Group({ group: 3 });
  group.run(repair(group.close(), { assignments: [{ machine: "rooms", ...ALL_KEYS, group: 3 }] }));
  assert.equal(group.call("a", "x"), "x");
});

test("rule 28: whichever call of a decide is skipped, it aborts and changes no room", () => {
  const group = new Group();
  const calls = [];
  const traced = new Group({ tracer: { enter: (call) => calls.push({ ...call }), leave() {} } });
  const command = decide("t", [write("a", "x")]);
  calls.length = 0;
  traced.run(command);
  const own = calls.filter(({ request }) => request !== null);
  assert.deepEqual(
    own.map(({ machine, during }) => `${machine} ${during}`),
    ["quorate.ranges checkCommand", "rooms checkCommand", "rooms apply", "quorate.ranges apply"],
  );
  for (const { index } of own.slice(1)) {
    const replies = [];
    const batch = group.batchOf([RANGES_ADDRESS, rangesCommands.encode(command)]);
    group.composite.step(batch, (_, { bytes }) => replies.push(new TextDecoder().decode(bytes)), {
      slot: 1,
      skipped: [index],
    });
    assert.deepEqual([replies, group.faults.splice(0).length, group.seen("a")], [["MACHINE_FAULT 0 "], 1, ""]);
  }
});
