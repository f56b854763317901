import assert from "node:assert/strict";
import { test } from "node:test";
import { readWholeImage } from "@quorate/machine";
import { POSITIONS } from "@quorate/ranges";
import { rangesImage, restoreRanges } from "../../../packages/keyed/src/transactions/ranges-image.ts";
import { accessesOf, RangesState } from "../../../packages/keyed/src/transactions/ranges-state.ts";
import { reading, span, writing } from "./spans.ts";

const CLOSING = { at: 5, lastRevision: 4, mayLackEntries: false, mayLackReceipts: false };
const WAITS = "OVERLOADED";

/** The keys from `p` up to `t` have moved away. Reads arrive at revision 10. */
function stateWith(...intents): RangesState {
  const state = new RangesState([[0, POSITIONS]]);
  state.ownership.set("m", span("p-t"), { group: 3, revision: 1 });
  state.readWaitsUpTo = 10;
  for (const [index, [access, revision = 1, slice = null]] of intents.entries())
    state.intents.set(`${index}`, { accesses: [access], revision, slice });
  return state;
}

function resultOf(run: () => unknown): unknown {
  try {
    return run() ?? "passes";
  } catch (error) {
    return error.code;
  }
}

test("a second closing keeps the first surviving revision, and every loss of either", () => {
  const lossy = { mayLackEntries: true, mayLackReceipts: true };
  for (const [first, second] of [
    [lossy, {}],
    [{}, lossy],
  ]) {
    const state = stateWith();
    state.close({ ...CLOSING, ...first });
    state.close({ ...CLOSING, at: 9, lastRevision: 8, ...second });
    assert.deepEqual(state.closing, { at: 9, lastRevision: 4, ...lossy });
  }
});

test("missing receipts are noted only in a closed group", () => {
  const state = stateWith();
  state.noteMissingReceipts();
  assert.equal(state.closing, null);
  state.close(CLOSING);
  state.noteMissingReceipts();
  assert.deepEqual(state.closing, { ...CLOSING, mayLackReceipts: true });
});

test("only an image whose revision was raised ends the pauses and the earlier reads", () => {
  const after = (imageRevision: number) => {
    const state = Object.assign(stateWith(), { imageRevision });
    state.pauses.set("p", 100);
    state.noteRestored(50);
    return [state.readsFrom, state.pauses.size];
  };
  assert.deepEqual([50, 0, 49].map(after), [
    [0, 1],
    [0, 1],
    [50, 0],
  ]);
});

test("a command is refused if a span has moved or is reserved, but not for an empty span", () => {
  const admit = (state: RangesState, ...keys: string[]) =>
    state.admit(
      "m",
      keys.map((each) => writing(each)),
      1,
      0,
    );
  const state = stateWith([writing("a-e")]);
  assert.deepEqual(
    [
      admit(state, "f"),
      admit(state, "f", "q"),
      admit(state, "q-q"),
      admit(state, "b-b"),
      admit(state),
      admit(state, "b"),
    ],
    ["admitted", "moved", "admitted", "admitted", "admitted", "blocked"],
  );
  const claimed = stateWith();
  claimed.claims.add({ id: "t", sinceMs: 1 }, [writing("a")], 0);
  assert.deepEqual([admit(claimed, "a"), admit(claimed, "b")], ["blocked", "admitted"]);
  assert.deepEqual(accessesOf("m", [writing("b-b"), reading("c")]), [reading("c")]);
});

test("rule 44: a closed group reserves all keys, even those that it has given away", () => {
  const state = stateWith();
  state.close(CLOSING);
  assert.deepEqual(
    [state.isReserved("m", "a"), state.blocks([]), state.admit("m", [writing("q")], 1, 0)],
    [true, true, "blocked"],
  );
  assert.equal(
    resultOf(() => state.requireOwned("m", span("q"))),
    WAITS,
  );
  assert.equal(
    resultOf(() => state.clipToReadable("m", span("q"), false)),
    WAITS,
  );
});

for (const [what, intent, keys, isAlone, expected] of [
  ["waits for a transaction that came before it", [writing("a"), 10], "a", true, WAITS],
  ["of one key passes a later transaction", [writing("a"), 11], "a", true, "passes"],
  ["of several keys waits for a later transaction", [writing("a"), 11], "a", false, WAITS],
  ["of a span waits for a later transaction", [writing("a"), 11], "a-c", true, WAITS],
  ["waits for a later move", [writing("a-c"), 11, {}], "a", true, WAITS],
  ["passes a reader", [reading("a")], "a", true, "passes"],
  ["of a moved key is refused", [reading("a")], "q", true, "WRONG_GROUP"],
  ["of an empty span passes anywhere", [reading("a")], "q-q", true, "passes"],
] as const) {
  test(`rule 30: a read ${what}`, () => {
    assert.equal(
      resultOf(() => stateWith(intent).requireReadable("m", span(keys), isAlone)),
      expected,
    );
  });
}

test("a weak read waits for no intent", () => {
  const state = Object.assign(stateWith([writing("a-c")]), { readWaitsUpTo: 0 });
  state.requireReadable("m", span("a-c"));
  assert.deepEqual(
    [state.listBlocked("m", span("a-c")), state.clipToReadable("m", span("a-c"), false)],
    [[], span("a-c")],
  );
});

for (const [what, keys, ascending, descending] of [
  ["without obstacles is whole", "a-b", "a-b", "a-b"],
  ["that is empty stays so", "q-q", "q-q", "q-q"],
  ["stops at the nearest reserved key", "a-k", "a-c", "h-k"],
  ["stops where the group's keys end", "m-z", "m-p", "t-z"],
  ["may touch moved keys", "m-p", "m-p", "m-p"],
  ["must not begin in moved keys", "q-z", "WRONG_GROUP", "t-z"],
  ["must not end in moved keys", "m-q", "m-p", "WRONG_GROUP"],
  ["waits if its first key is reserved", "c-h", WAITS, WAITS],
  ["has only its first key if a later transaction has reserved it", "k-l\0", "k", "l"],
  ["waits if it has no last key to begin with", "k-l", "k", WAITS],
] as const) {
  test(`rule 30: a page ${what}`, () => {
    const intents = [[writing("c-d")], [writing("g-h")], [writing("e")], [writing("k-m"), 11]];
    for (const state of [stateWith(...intents), stateWith(...intents.toReversed())])
      assert.deepEqual(
        [false, true].map((isDescending) => resultOf(() => state.clipToReadable("m", span(keys), isDescending))),
        [ascending, descending].map((each) => (/^[A-Z]/.test(each) ? each : span(each))),
      );
  });
}

test("a page must begin in keys that the group has ever had", () => {
  const state = new RangesState([]);
  state.ownership.set("m", span("c-e"), null);
  const clip = (keys: string, isDescending: boolean) =>
    resultOf(() => state.clipToReadable("m", span(keys), isDescending));
  assert.deepEqual([clip("a-e", false), clip("c-f", true), clip("x-z", false)], Array(3).fill("WRONG_GROUP"));
  assert.deepEqual([clip("c-f", false), clip("a-e", true)], [span("c-e"), span("c-e")]);
});

test("claims, pauses and uploads expire at their time", () => {
  const state = stateWith();
  state.claims.add({ id: "c", sinceMs: 0 }, [], 0);
  state.pauses.set("p", 500);
  state.uploads.set("u", { untilMs: 2_000, pieces: [] });
  for (const dueMs of [500, 1_000, 2_000]) {
    state.expire(dueMs - 1);
    assert.equal(state.dueMs(), dueMs);
    state.expire(dueMs);
  }
  assert.equal(state.dueMs(), Infinity);
});

test("an upload is the same after a restore", () => {
  const version = 2;
  const state = stateWith();
  state.uploads.set("u", { untilMs: 2_000, pieces: [Uint8Array.of(1)] });
  const restore = restoreRanges(version, ({ uploads }) => uploads);
  restore.push(readWholeImage(rangesImage(state, version, 1)));
  assert.deepEqual(restore.end(), state.uploads);
});
