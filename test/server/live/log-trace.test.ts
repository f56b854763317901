import assert from "node:assert/strict";
import { test } from "node:test";
import { kvMachine } from "@quorate/kv";
import { encodeBatch, type MachineDefinition, SESSION_MACHINE, sessionCommands, type Shape } from "@quorate/machine";
import { ballotOf, type Entry, type Output } from "@quorate/paxos";
import { entryDescriber } from "../../../packages/server/src/live/describe-entry.ts";
import { LogTrace } from "../../../packages/server/src/live/log-trace.ts";

const store = kvMachine();
const { encode } = store.codecs.command;
const put = encode({ kind: "put", key: "greeting", value: new TextEncoder().encode("hello"), flags: 0, ttlMs: 0 });

function entry(slot: number, machine: string, command: Uint8Array): Entry {
  const bytes = encodeBatch(slot, [{ request: { session: 1, number: slot }, releasedTo: 0, machine, command }]);
  const ballot = ballotOf(3, 2);
  return { slot, ballot, origin: ballot, anchored: true, kind: "batch", bytes };
}

function output(votes: readonly Entry[], chosen: readonly Entry[], chosenTo: number): Output {
  const records = votes.map((vote) => ({ kind: "accepted", entry: vote }) as const);
  return { records, chosen, chosenTo } as unknown as Output;
}

test("a trace has the last slots with votes, commands in words, and how long it took to choose them", () => {
  const trace = new LogTrace(entryDescriber([store as unknown as MachineDefinition<Shape>]));
  const first = entry(1, "kv", put);
  const second = entry(2, SESSION_MACHINE, sessionCommands.encodeRenew());
  trace.output(output([first, second], [], 0), 10);
  trace.output(output([], [first], 1), 12.5);
  const [one, two] = trace.read(8);
  assert.deepEqual(one, {
    slot: 1,
    ballot: "3.2",
    bytes: first.bytes.length,
    isChosen: true,
    chosenAfterMs: 2.5,
    words: "put greeting = hello",
  });
  assert.deepEqual([two?.isChosen, two?.words], [false, `${SESSION_MACHINE}: renew`]);
});

test("a trace forgets old slots, and describes what it cannot decode by its size", () => {
  const trace = new LogTrace(entryDescriber([]));
  for (let slot = 1; slot <= 200; slot++) trace.output(output([entry(slot, "jobs@2", put)], [], 0), slot);
  const slots = trace.read(1_000);
  assert.deepEqual([slots[0]?.slot, slots.at(-1)?.slot, slots.length], [73, 200, 128]);
  assert.equal(trace.read(3).length, 3);
  assert.equal(slots.at(-1)?.words, `jobs: ${put.length} bytes`);
});

test("a read describes the newest entries, and the next reads the older ones", () => {
  const trace = new LogTrace(entryDescriber([]));
  for (let slot = 1; slot <= 40; slot++) trace.output(output([entry(slot, "jobs", put)], [], 0), slot);
  const described = (): number[] => trace.read(64).flatMap(({ slot, words }) => (words === "" ? [] : [slot]));
  assert.deepEqual([described()[0], described()[0], described()[0]], [25, 9, 1]);
});
