import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { groupMapAnswer } from "@quorate/client";
import { initialGroupMap } from "@quorate/ranges";
import { GroupMaps } from "../../packages/client/src/groups/group-maps.ts";
import { TestClock } from "../test-clock.ts";
import { NO_BYTES, track } from "./scripted-nodes.ts";

test("a machine that the main group lacks is unknown only if a node has answered that it has no map", async () => {
  const refuse = (code) => () => Promise.reject(new QuorateError(code, code, { outcome: "not-applied" }));
  for (const [askForMap, code] of [
    [refuse("NO_REPLICA"), "NO_REPLICA"],
    [refuse("NOT_FORMED"), "NOT_FORMED"],
    [refuse("BAD_COMMAND"), "UNKNOWN_MACHINE"],
    [() => Promise.resolve(new Uint8Array(0)), "UNKNOWN_MACHINE"],
  ] as const) {
    const timers: (() => void)[] = [];
    const after = (_ms: number, run: () => void) => (timers.push(run), () => undefined);
    const clock = { after, nowMs: () => 0, wallMs: () => 0, endOfTurn: queueMicrotask };
    const maps = new GroupMaps({ clock, timeoutMs: 100, askForMap, queryMainGroup: refuse("UNKNOWN_MACHINE") });
    const waiting = maps.wait("rooms", -1, {});
    await new Promise(setImmediate);
    timers[0]!();
    await assert.rejects(waiting, { code });
  }
});

const errorOf = (code) => new QuorateError(code, code, { outcome: "not-applied" });
const mapOf = (version) => groupMapAnswer.encode(initialGroupMap(version, 2, []));

/** Nodes answer with the next of `answers`, and repeat the last one. The main group answers by machine. */
function setUp(answers, mainGroup = {}) {
  const clock = new TestClock();
  const asked: string[] = [];
  const respond = async (what, result) => (asked.push(what), result instanceof Error ? Promise.reject(result) : result);
  const maps = new GroupMaps({
    clock,
    timeoutMs: 1000,
    askForMap: () => respond("map", answers.length > 1 ? answers.shift() : answers[0]),
    queryMainGroup: (machine) => respond(machine, mainGroup[machine] ?? errorOf("UNKNOWN_MACHINE")),
  });
  const wait = (machine = "rooms", version = -1, options = {}) => track(maps.wait(machine, version, options));
  return { clock, maps, asked, wait };
}

test("callers share the requests for a map, and each gets the first one above its version", async () => {
  const { clock, maps, asked, wait } = setUp([mapOf(2), mapOf(1), mapOf(3)]);
  const [first, newer] = [wait(), wait("rooms", 2)];
  await clock.pass(399);
  assert.deepEqual([first.value.version, newer.state, maps.find("any").version], [2, "pending", 2]);
  await clock.pass(1);
  assert.deepEqual([newer.value.version, asked, clock.timers], [3, ["map", "map", "map"], 0]);
  wait();
  assert.equal(asked.length, 4);
});

test("without a map, the main group's answer decides for each machine alone", async () => {
  const mainGroup = { found: NO_BYTES, strict: errorOf("BAD_COMMAND"), secret: errorOf("DENIED") };
  const { clock, maps, wait } = setUp([NO_BYTES], mainGroup);
  const results = ["found", "strict", "secret", "missing"].map((machine) => wait(machine));
  await clock.settle();
  assert.deepEqual(
    results.map(({ state, value }) => value?.ranges[0].group ?? state),
    [1, 1, "DENIED not-applied", "pending"],
  );
  assert.equal(maps.find("missing"), null);
});

test("a wait for a map ends with the most telling error, and then nothing more is asked", async () => {
  for (const [answers, mainGroup, code] of [
    [[NO_BYTES], { rooms: errorOf("NO_LEADER") }, "NO_LEADER"],
    [[NO_BYTES, errorOf("NO_REPLICA")], {}, "NO_REPLICA"],
    [[mapOf(1), Uint8Array.of(255)], {}, "BAD_COMMAND"],
    [[mapOf(1)], {}, "DEADLINE"],
  ]) {
    const { clock, wait } = setUp(answers, mainGroup);
    const result = wait("rooms", 1, { timeoutMs: 300 });
    await clock.pass(300);
    assert.deepEqual([result.error.code, clock.timers], [code, 0]);
  }
});

test("an aborted wait for a map says so, and does not hurry the requests of other callers", async () => {
  const { clock, asked, wait } = setUp([mapOf(1), errorOf("NO_REPLICA")]);
  const controller = new AbortController();
  const [aborted] = [wait("rooms", 1, { signal: controller.signal }), wait("rooms", 1)];
  await clock.pass(250);
  controller.abort();
  await clock.settle();
  assert.deepEqual([aborted.state, asked.length], ["ABORTED not-applied", 2]);
});

test("close ends the waits for a map, and refuses later ones", async () => {
  const { clock, maps, wait } = setUp([NO_BYTES]);
  const earlier = wait();
  maps.close();
  const later = wait();
  await clock.settle();
  assert.deepEqual([earlier.state, later.state, clock.timers], ["CLOSED not-applied", "CLOSED not-applied", 0]);
});
