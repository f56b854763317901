/** Small stand-ins for the neighbours of the parts of a replica. */
import assert from "node:assert/strict";
import { type Code, QuorateError } from "@quorate/base";
import { CallFailure } from "@quorate/machine";
import { type Entry, MAJORITY, type Members, type Sender } from "@quorate/paxos";

/** Ballots of node 1, on which these tests run, and of node 2. */
export const OWN_BALLOT = 1_025;
export const PEER_BALLOT = 1_026;

export const nothing = (): void => undefined;

/** Runs callbacks at once. */
export const callbacks = {
  add: (done, error, value) => done(error, value),
  refuse: (done, error) => done(error),
} as never;

/** All members have the incarnation 7. */
export function membersOf(voters: readonly number[], nonVoters: readonly number[] = []): Members {
  const memberOf = (node: number) => ({ node, incarnation: 7, zone: 0 });
  return { voters: voters.map(memberOf), nonVoters: nonVoters.map(memberOf), quorum: MAJORITY, leaseMs: 0 };
}

export function senderOf(node: number, incarnation = 7): Sender {
  return { node, incarnation, life: 1, unit: 0, unitAtStart: 0 };
}

export function entryOf(slot: number, fields: Partial<Entry> = {}): Entry {
  const origin = PEER_BALLOT;
  return { slot, ballot: origin, origin, anchored: true, kind: "batch", bytes: new Uint8Array(1), ...fields };
}

export function announcementOf(fields: object = {}) {
  return {
    kind: "announcement",
    machines: [],
    limits: {},
    settings: {},
    addresses: [],
    ...fields,
  } as never;
}

export function errorOf(code: Code): QuorateError {
  return new QuorateError(code, `an injected ${code}`, { outcome: "not-applied" });
}

/** Call number `index` of an entry has exhausted the stack. */
export function failureOf(index: number, during = "apply"): CallFailure {
  const call = { group: 1, slot: 0, index, machine: "words", during, key: "", request: null };
  return new CallFailure(call as never, new RangeError("Maximum call stack size exceeded"));
}

/** Records calls by their name and their numeric arguments. */
export class Calls {
  readonly #calls: string[] = [];

  of(name: string): (...values: unknown[]) => void {
    return (...values) => void this.#calls.push([name, ...values.filter((each) => typeof each === "number")].join(" "));
  }

  /** Returns the calls since the last time, of those that begin with `prefix`. */
  take(prefix = ""): string[] {
    return this.#calls.splice(0).filter((call) => call.startsWith(prefix));
  }
}

/** Asserts that `decide` gives the expected result for each setup. */
export function assertCases<T>(decide: (setup: T) => unknown, cases: readonly (readonly [T, unknown])[]): void {
  for (const [setup, expected] of cases) assert.deepEqual(decide(setup), expected, JSON.stringify(setup));
}

export const FULL = { level: "full", isPassing: false } as const;
export const NONE = { level: "none", isPassing: false } as const;

/** The `Doubts` of a replica whose log cannot stop machines. */
export const NO_DOUBTS = {
  isInDoubt: false,
  isRefuted: false,
  snapshotInstalled: () => undefined,
  stateRebuilt: () => undefined,
};
