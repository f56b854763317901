import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { locateCodecs } from "@quorate/client";
import { initialGroupMap, KEYSPACE_MACHINE as KEYS } from "@quorate/ranges";
import { KeyCaller } from "../../packages/client/src/groups/key-caller.ts";
import { RangeRouter } from "../../packages/client/src/groups/range-router.ts";
import { TestClock } from "../test-clock.ts";
import { NO_BYTES, track } from "./scripted-nodes.ts";

const errorOf = (code) => new QuorateError(code, code, { outcome: "not-applied" });
const hint = (group, revision, from = "", end = "z") => ({ from, end, group, revision });

/** The test answers the requests in `lookups`. `maps` has the maps that the client knows and will get next. */
function setUp(maps = [], callerOf = (group): unknown => group) {
  const clock = new TestClock();
  const lookups = [];
  const revisions = [];
  const awaited = [];
  const router = new RangeRouter({
    clock,
    timeoutMs: 10_000,
    maps: {
      find: () => maps[0] ?? null,
      wait: async (_machine, version) => (awaited.push(version), maps.shift(), maps[0]),
    },
    askToLocate: (bytes, { timeoutMs }) =>
      new Promise((resolve, reject) =>
        lookups.push({ ...locateCodecs.request.decode(bytes), timeoutMs, resolve, reject }),
      ),
    callerOf,
    noteRevision: (group, revision) => revisions.push([group, revision]),
  });
  const answer = async (result, index = -1) => {
    await clock.settle();
    const { resolve, reject } = lookups.at(index);
    if (result instanceof Error) reject(result);
    else resolve(locateCodecs.answer.encode(result));
    await clock.settle();
  };
  const locate = (key, options = {}) => track(router.locate(KEYS, key, options));
  return { clock, router, lookups, revisions, awaited, answer, locate };
}

test("a range is looked up once, and later reads of its group must see its revision", async () => {
  const { clock, lookups, revisions, awaited, answer, locate } = setUp();
  const first = locate("a");
  await answer(hint(2, 5));
  const second = locate("b");
  await clock.settle();
  assert.deepEqual([first.value, second.value, revisions], [hint(2, 5), hint(2, 5), [[2, 5]]]);
  assert.deepEqual([lookups.length, lookups[0].isFresh, awaited, clock.timers], [1, false, [], 0]);
});

test("the owners of a span are listed without gaps or overlaps, even if a lookup changes the bounds", async () => {
  const { router, answer } = setUp();
  const owners = track(router.owners(KEYS, { from: "b", end: "f" }));
  await answer(hint(2, 1, "a", "d"));
  await answer(hint(3, 2, "c", "f"));
  assert.deepEqual(owners.value, [hint(2, 1, "a", "d"), hint(3, 2, "d", "f")]);
});

test("a failed lookup is repeated with growing pauses, and ends with its error before the time is over", async () => {
  const { clock, lookups, answer, locate } = setUp();
  const result = locate("a", { timeoutMs: 14 });
  for (const pauseMs of [2, 4]) {
    await answer(errorOf("NO_LEADER"));
    await clock.pass(pauseMs);
  }
  await answer(errorOf("NO_LEADER"));
  assert.deepEqual(
    [lookups.map(({ timeoutMs }) => timeoutMs), result.state],
    [[14, 12, 8, 3_000], "NO_LEADER not-applied"],
  );
  assert.match(result.error.message, /keys of a keyspace/);
});

test("a lookup without a time limit gives each node three seconds, and ends when its signal fires", async () => {
  const { clock, lookups, answer, locate } = setUp();
  const controller = new AbortController();
  const result = locate("a", { timeoutMs: 0, signal: controller.signal });
  await answer(errorOf("DEADLINE"));
  controller.abort();
  await clock.settle();
  assert.deepEqual([lookups[0].timeoutMs, result.state], [3000, "ABORTED not-applied"]);
});

test("a call that waits for the lookup of another keeps its own time limit and signal", async () => {
  const { clock, lookups, locate } = setUp();
  const controller = new AbortController();
  locate("a");
  await clock.settle();
  const [hurried, aborted] = [locate("a", { timeoutMs: 10 }), locate("a", { signal: controller.signal })];
  controller.abort();
  await clock.pass(10);
  assert.deepEqual([hurried.state, aborted.state], ["DEADLINE not-applied", "ABORTED not-applied"]);
  assert.equal(lookups.length, 1);
});

test("some answers end a lookup at once", async () => {
  const bug = Object.assign(new TypeError("bug"), { code: "BAD_COMMAND" });
  for (const [result, code] of [
    [errorOf("DENIED"), "DENIED"],
    [errorOf("NOT_ACTIVE"), "NOT_ACTIVE"],
    [errorOf("UNKNOWN_MACHINE"), "UNKNOWN_MACHINE"],
    [hint(2, 1, "x", "y"), "BAD_COMMAND"],
    [bug, "BAD_COMMAND"],
  ]) {
    const { answer, locate } = setUp();
    const located = locate("a");
    await answer(result);
    assert.deepEqual([located.error?.code, located.error === bug], [code, result === bug]);
  }
});

test("after a refusal, the lookup is linearizable, and its answer replaces even a higher revision", async () => {
  const { router, lookups, answer, locate } = setUp();
  locate("a");
  await answer(hint(2, 9));
  router.refused(KEYS, hint(2, 9));
  const result = locate("a");
  await answer(hint(3, 4));
  assert.deepEqual([lookups[1].isFresh, result.value], [true, hint(3, 4)]);
});

test("a lookup that names an owner which has refused meanwhile is repeated", async () => {
  const { clock, router, answer, locate } = setUp();
  const result = locate("a");
  locate("b");
  await answer(hint(2, 9));
  router.refused(KEYS, hint(2, 9));
  await answer(hint(4, 1), 0);
  await clock.pass(2);
  await answer(hint(3, 10));
  assert.deepEqual(result.value, hint(3, 10));
});

test("a refused request uses a newer hint that the client has already", async () => {
  const { router, lookups, answer, locate } = setUp();
  locate("a");
  await answer(hint(3, 6));
  const range = await router.relocate(KEYS, "a", hint(2, 5), errorOf("WRONG_GROUP"), 0, () => ({}));
  assert.deepEqual([range, lookups.length], [hint(3, 6), 1]);
});

test("a refused request for which no owner is found fails with the error of the lookup, never with WRONG_GROUP", async () => {
  const foreign = (code) => Object.assign(new Error(), { code });
  for (const [refusal, lookupError, code] of [
    [errorOf("WRONG_GROUP"), errorOf("DENIED"), "DENIED"],
    [errorOf("WRONG_GROUP"), errorOf("ABORTED"), "ABORTED"],
    [errorOf("WRONG_GROUP"), errorOf("CLOSED"), "CLOSED"],
    [errorOf("DEADLINE"), null, "DEADLINE"],
    [foreign("WRONG_GROUP"), null, "WRONG_GROUP"],
  ]) {
    const { clock, router, answer } = setUp();
    const result = track(router.relocate(KEYS, "a", hint(2, 5), refusal, 0, () => ({})));
    await (lookupError === null ? clock.settle() : answer(lookupError));
    assert.equal(result.error?.code, code);
  }
});

test("the calls, reads, sessions and watches of a room follow it to its new group", async () => {
  const serve = async (group) => (group === 2 ? Promise.reject(errorOf("WRONG_GROUP")) : group);
  const callerOf = (group) => ({
    call: () => serve(group),
    read: () => serve(group),
    session: () => serve(group),
    async *watch() {
      yield await serve(group);
    },
  });
  for (const use of [
    (room) => room.call("rooms", NO_BYTES),
    (room) => room.read("rooms", NO_BYTES),
    (room) => room.session(),
    async (room) => (await room.watch("rooms", () => NO_BYTES).next()).value,
  ]) {
    const { router, answer } = setUp([initialGroupMap(1, 1, [])], callerOf);
    const result = track(use(new KeyCaller({ router, machine: "rooms", key: "lobby", endsWithClient: false })));
    await answer(hint(3, 1));
    assert.equal(result.value, 3);
  }
});

test("a call that is too short for a lookup leaves the range to later calls", async () => {
  const { clock, lookups, answer, locate } = setUp();
  const hasty = locate("a", { timeoutMs: 1 });
  await answer(errorOf("DEADLINE"));
  assert.equal(hasty.error.code, "DEADLINE");
  assert.ok(lookups.at(-1).timeoutMs > 1_000);
  await answer(hint(3, 7));
  const later = locate("a", { timeoutMs: 1 });
  await clock.settle();
  assert.deepEqual(later.value, hint(3, 7));
});
