import assert from "node:assert/strict";
import { test } from "node:test";
import type { FramePart } from "@quorate/log";
import { combineGroupObservers } from "../../../sim/src/world/facts/group-observers.ts";
import { combineObservers, IgnoringObserver, type Observer } from "../../../sim/src/world/facts/observer.ts";

/** Records the events of one group, each with the name of its observer. */
class Recorder extends IgnoringObserver {
  readonly #name: string;
  readonly #events: string[];

  constructor(name: string, events: string[]) {
    super();
    this.#name = name;
    this.#events = events;
  }

  override chosenKnown(_node: number, chosenTo: number): void {
    this.#events.push(`${this.#name} chosen to ${chosenTo}`);
  }

  override messageSent(node: number): void {
    this.#events.push(`${this.#name} message of ${node}`);
  }

  override frameLost(frame: number, _from: number, _to: number, parts: readonly FramePart[]): void {
    this.#events.push(`${this.#name} lost frame ${frame} with groups ${parts.map(({ group }) => group).join()}`);
  }

  override powerLost(node: number): void {
    this.#events.push(`${this.#name} power of ${node}`);
  }
}

function twoGroups(events: string[]): Observer {
  const observers = [1, 2].map((group) => [group, combineObservers([new Recorder(`${group}`, events)])] as const);
  return combineGroupObservers(new Map(observers));
}

const SENDER = { node: 1, incarnation: 1, life: 1, unit: 1, unitAtStart: 1 };
const MESSAGE = { kind: "fetch", slotFrom: 1 } as const;

test("the observer of a group receives the events of this group, and those that belong to no group", () => {
  const events: string[] = [];
  const both = twoGroups(events);
  both.chosenKnown(3, 7, 2);
  both.messageSent(3, SENDER, [1], MESSAGE, 1);
  both.messageSent(4, SENDER, [1], MESSAGE, 0);
  both.powerLost(5);
  assert.deepEqual(events, [
    "2 chosen to 7",
    "1 message of 3",
    "1 message of 4",
    "2 message of 4",
    "1 power of 5",
    "2 power of 5",
  ]);
});

test("a frame reaches only the groups that have a message in it, each with its own messages", () => {
  const events: string[] = [];
  const both = twoGroups(events);
  const partsOf = (...groups: readonly number[]): readonly FramePart[] =>
    groups.map((group) => ({ group, sender: SENDER, message: MESSAGE }));
  both.frameLost(1, 1, 2, partsOf(1, 2, 0, 1));
  both.frameLost(2, 1, 2, partsOf(2));
  both.frameLost(3, 1, 2, []);
  assert.deepEqual(events, [
    "1 lost frame 1 with groups 1,0,1",
    "2 lost frame 1 with groups 2,0",
    "2 lost frame 2 with groups 2",
    "1 lost frame 3 with groups ",
    "2 lost frame 3 with groups ",
  ]);
});
