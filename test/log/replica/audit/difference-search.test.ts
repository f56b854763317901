import assert from "node:assert/strict";
import { test } from "node:test";
import { RESULTS } from "../../../../packages/log/src/replica/audit/audit.ts";
import { DifferenceSearch } from "../../../../packages/log/src/replica/audit/difference-search.ts";
import { Digests } from "../../../../packages/log/src/replica/audit/digests.ts";
import { assertCases, Calls, entryOf, errorOf, nothing } from "../fakes.ts";

const TARGETS = ["jobs/", "rooms/", "rooms/a", "rooms/a", "rooms/b", "jobs/c"];

/** The digest of the results is 0 after each slot. The log has the commands of `TARGETS`. */
function start({
  machine = "rooms",
  keys = [] as unknown[] | null,
  slotFrom = 3,
  slotTo = 9,
  peer = 2,
  digestSlots = 4_096,
  slotFirst = 1,
  logError = null,
} = {}) {
  const calls = new Calls();
  const digests = new Digests(digestSlots);
  for (let slot = 1; slot <= slotTo; slot++) digests.recordDigest(slot, 0);
  const entries = (from, to, _bytesMax, done) => {
    calls.of("reads")(from, to);
    done(logError, [entryOf(from), entryOf(to, { kind: "members", bytes: null })]);
  };
  const findTargets = ({ length }) =>
    TARGETS.slice(length - 1).map((each) => ({ machine: each.split("/")[0], key: each.split("/")[1] }));
  const parts = {
    context: {
      limits: { digestSlots },
      log: { slotFirst, entries },
      wake: calls.of("wake"),
      sender: nothing,
      send: (_from, _to, { from }) => calls.of("asks")(from),
    },
    applier: { composite: { findTargets } },
    audits: { find: () => ({ readKeys: (_machine, from, count) => keys?.slice(from, from + count) }) },
    digests,
  } as never;
  const search = new DifferenceSearch(
    parts,
    { kind: "minority", machine, slotFrom, slotTo, key: "", suspects: [] },
    peer,
    0,
  );
  const answer = (details: unknown[], fields = {}, nowMs = 0): void =>
    search.receive({ slot: slotTo, machine, from: 0, digests: details, ...fields } as never, nowMs);
  return { search, parts, calls, answer };
}

test("the first key that differs, or that one replica lacks, is named", () => {
  /** A key in upper case has another digest. */
  const listOf = (keys: string) => keys.split("").map((key) => [key.toLowerCase(), key < "a" ? 1 : 0]);
  const keyOf = ([own, other]: readonly [string, string]): string => {
    const { search, answer } = start({ keys: listOf(own) });
    answer(listOf(other));
    assert.deepEqual([search.isComplete, search.dueMs], [true, Infinity]);
    return search.difference.key;
  };
  assertCases(keyOf, [
    [["abc", "aBC"], "b"],
    [["abc", "ac"], "b"],
    [["ac", "abc"], "b"],
    [["ab", "a"], "b"],
    [["a", "ab"], "b"],
    [["ab", "ab"], ""],
  ]);
});

test("answers to other questions, and late ones, are ignored", () => {
  const { search, answer } = start();
  for (const fields of [{ slot: 8 }, { machine: "jobs" }, { from: 1_000 }]) answer([["a", 0]], fields);
  search.turn(100);
  assert.equal(search.isComplete, false);
  search.turn(1_000);
  answer([["a", 0]]);
  assert.deepEqual([search.isComplete, search.difference.key], [true, ""]);
});

test("other results are narrowed down to their first slot, if the peer has the slot before it", () => {
  const slotsOf = (details: Record<number, number>): number[] => {
    const { search, answer } = start({ machine: RESULTS });
    answer(Object.entries(details), { from: 3 });
    assert.equal(search.isComplete, true);
    return [search.difference.slotFrom, search.difference.slotTo];
  };
  assertCases(slotsOf, [
    [{ 5: 0, 6: 1, 7: 1 }, [6, 6]],
    [{ 6: 1, 7: 1 }, [3, 6]],
    [{ 5: 0 }, [3, 9]],
  ]);
});

test("without a peer or frozen keys, up to three commands in the log are named, those with keys first", () => {
  const suspectsOf = (setup: object): string[] => {
    const { search, calls } = start(setup);
    assert.deepEqual([search.isComplete, calls.take("asks")], [true, []]);
    return search.difference.suspects.map(({ machine, key }) => `${machine}/${key}`);
  };
  assertCases(suspectsOf, [
    [{ keys: null }, ["rooms/a", "rooms/b", "rooms/"]],
    [{ peer: 0, machine: RESULTS }, ["rooms/a", "rooms/b", "jobs/c"]],
    [{ peer: 0, machine: "jobs", slotFirst: 9 }, ["jobs/c", "jobs/"]],
    [{ peer: 0, slotFirst: 10 }, []],
    [{ peer: 0, logError: errorOf("LOG_CORRUPT") }, []],
  ]);
});
