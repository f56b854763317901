import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, QuorateError } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import {
  type At,
  type Composite,
  compose,
  encodeBatch,
  fromReducer,
  type MachineDefinition,
  type Shape,
} from "@quorate/machine";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { imageBytes, LogOfMachines, restored } from "../log-of-machines.ts";

/** Two replicas of one log, of which only the second one already runs the next release. */
class Replicas {
  readonly log: LogOfMachines;
  readonly #next: MachineDefinition<Shape>;
  #upgraded: Composite;
  #appliedBatches = 0;

  constructor(previous: MachineDefinition<never>, next: MachineDefinition<never>) {
    this.#next = next as unknown as MachineDefinition<Shape>;
    this.log = new LogOfMachines(compose([previous as unknown as MachineDefinition<Shape>]));
    this.#upgraded = this.#restartInNextRelease();
  }

  /** Upgrades the first replica, too, and then brings `version` into force. */
  activate(version: number): void {
    this.assertSameState();
    this.log.composite = this.#restartInNextRelease();
    const activation = this.log.composite.activation(this.#next.name, version);
    for (const replica of [this.log.composite, this.#upgraded])
      replica.step(encodeBatch(this.log.nowMs, [], [activation]), () => undefined);
  }

  /** Applies the batches of the first replica on the second one, and compares the two. */
  assertSameState(): void {
    for (const batch of this.log.batches.slice(this.#appliedBatches)) this.#upgraded.step(batch, () => undefined);
    this.#appliedBatches = this.log.batches.length;
    assert.equal(this.#upgraded.revision, this.log.composite.revision);
    assert.equal(this.#upgraded.digest, this.log.composite.digest);
    const [one, other] = [this.log.composite, this.#upgraded].map((replica) => imageBytes(replica.image()));
    assert.equal(Buffer.compare(one!, other!), 0, "the images differ");
  }

  #restartInNextRelease(): Composite {
    return restored(compose([this.#next]), imageBytes(this.log.composite.image()));
  }
}

const MINUTE_MS = 60_000;

/** A room that closes when it was idle for ten minutes; since version 2, for one minute. */
const room = (release: 1 | 2) =>
  fromReducer({
    name: "room",
    version: release,
    versionMin: 1,
    versionFor: () => 1,
    initial: { usedMs: Infinity, closings: 0 },
    apply: (state, _command: null, { logTimeMs }) => [{ ...state, usedMs: logTimeMs }, null],
    timer: {
      dueMs: ({ usedMs }, { version }) => usedMs + (version >= 2 ? 1 : 10) * MINUTE_MS,
      fire: ({ closings }) => ({ usedMs: Infinity, closings: closings + 1 }),
    },
  });

for (const [kind, releases, command] of [
  ["a machine", [room(1), room(2)], null],
  ["a keyed machine", [keyed(room(1)), keyed(room(2))], ["lobby", null]],
] as const) {
  test(`the timer of ${kind} keeps its old delay until the version with the new delay is in force`, () => {
    const [previous, next] = releases as unknown as readonly MachineDefinition<never>[];
    const replicas = new Replicas(previous!, next!);
    const { log } = replicas;
    const session = log.open(100 * MINUTE_MS);
    const dueInMs = (number: number): number => {
      log.call(session, number, "room", encodeCbor(command));
      replicas.assertSameState();
      return log.composite.dueMs() - log.nowMs;
    };
    assert.equal(dueInMs(1), 10 * MINUTE_MS);
    log.pass(2 * MINUTE_MS);
    replicas.activate(2);
    assert.equal(dueInMs(2), MINUTE_MS);
    log.pass(MINUTE_MS);
    replicas.assertSameState();
  });
}

const users = {
  name: "users",
  initial: [] as readonly number[],
  apply: (sessions: readonly number[], _command: null, { session }: At) => [[...sessions, session], null] as const,
};
const sessionEnded = (sessions: readonly number[], session: number): readonly number[] =>
  sessions.filter((each) => each !== session);
const versions = { version: 2, versionMin: 1, versionFor: () => 1 };
const users1 = fromReducer({ ...users, version: 1 });
const users2 = fromReducer({ ...users, ...versions, sessionEnded, sessionEndedSince: 2 });

for (const [kind, releases, command] of [
  ["a machine", [users1, users2], null],
  ["a keyed machine", [keyed(users1), keyed(users2)], ["lobby", null]],
] as const) {
  test(`${kind} that handles the end of sessions since version 2 does so on all replicas alike`, () => {
    const [previous, next] = releases as unknown as readonly MachineDefinition<never>[];
    const replicas = new Replicas(previous!, next!);
    const { log } = replicas;
    const sessions = [log.open(MINUTE_MS), log.open(MINUTE_MS), log.open(MINUTE_MS)] as const;
    for (const session of sessions) log.call(session, 1, "users", encodeCbor(command));
    log.close(sessions[0], 2);
    replicas.activate(2);
    log.call(sessions[1], 2, "users", encodeCbor(command));
    replicas.assertSameState();
    log.pass(2 * MINUTE_MS);
    replicas.assertSameState();
  });
}

test("a release that supports several versions must say since which one it handles the end of sessions", () => {
  const hasCode = (error: unknown): boolean =>
    error instanceof QuorateError && error.code === "BAD_OPTION" && /sessionEndedSince/.test(error.message);
  assert.throws(() => fromReducer({ ...users, ...versions, sessionEnded }), hasCode);
  for (const sessionEndedSince of [0, 1.5, 3])
    assert.throws(() => fromReducer({ ...users, ...versions, sessionEnded, sessionEndedSince }), hasCode);
  fromReducer({ ...users, version: 2, sessionEnded });
});

test("the acceptance suite finds a release that handles the end of sessions under an older version than it should", () => {
  const wrong = fromReducer({ ...users, ...versions, sessionEnded, sessionEndedSince: 1 });
  const checks = machineSuite(keyed(wrong), { command: () => ["lobby", null] as const, previous: keyed(users1) });
  const check = checks.find(({ name }) => name.includes("until the new version is activated"));
  assert.throws(() => check!.run(), /the image/);
});

/** Alarm clocks, one for each key. Release 2 converts their due times by `convert`. */
const clocks = (release: 1 | 2, convert = (dueMs: number): number => dueMs) =>
  keyed(
    fromReducer({
      name: "clocks",
      version: release,
      versionMin: 1,
      versionFor: () => 1,
      initial: { dueMs: Infinity, fired: 0 },
      apply: (state, afterMs: number, { logTimeMs }) => [{ ...state, dueMs: logTimeMs + afterMs }, null],
      timer: { dueMs: ({ dueMs }) => dueMs, fire: ({ fired }) => ({ dueMs: Infinity, fired: fired + 1 }) },
      upgrade: (state) => ({ ...state, dueMs: convert(state.dueMs) }),
    }),
  ) as unknown as MachineDefinition<never>;

test("a key whose state cannot be converted turns its timer off, and does not delay the timers of others", () => {
  const replicas = new Replicas(
    clocks(1),
    clocks(2, (dueMs) => {
      if (dueMs === MINUTE_MS) throw new RangeError("this conversion was dropped");
      return dueMs;
    }),
  );
  const { log } = replicas;
  const session = log.open(100 * MINUTE_MS);
  // One batch fires at most 1,000 timers.
  for (let number = 1; number <= 1_000; number++)
    log.call(session, number, "clocks", encodeCbor([`old ${number}`, MINUTE_MS]), number - 1);
  log.call(session, 1_001, "clocks", encodeCbor(["other", MINUTE_MS + 1]), 1_000);
  replicas.activate(2);
  log.pass(2 * MINUTE_MS);
  log.pass(1);
  assert.equal(log.composite.dueMs() > log.nowMs, true);
  const answer = log.composite.query("clocks", encodeCbor({ kind: "ask", key: "other", query: null }));
  assert.deepEqual(decodeCbor(answer), { kind: "ask", answer: { dueMs: Infinity, fired: 1 } });
  replicas.assertSameState();
});

test("a timer that a conversion moves to a later time does not fire at the old time", () => {
  const replicas = new Replicas(
    clocks(1),
    clocks(2, (dueMs) => dueMs + MINUTE_MS),
  );
  const { log } = replicas;
  log.call(log.open(100 * MINUTE_MS), 1, "clocks", encodeCbor(["a", MINUTE_MS]));
  replicas.activate(2);
  const ask = (): unknown =>
    decodeCbor(log.composite.query("clocks", encodeCbor({ kind: "ask", key: "a", query: null })));
  log.pass(MINUTE_MS);
  assert.deepEqual(ask(), { kind: "ask", answer: { dueMs: 2 * MINUTE_MS, fired: 0 } });
  log.pass(MINUTE_MS);
  assert.deepEqual(ask(), { kind: "ask", answer: { dueMs: Infinity, fired: 1 } });
  replicas.assertSameState();
});

test("replicas store the same keys, even if one was restarted after an upgrade to a shared initial state", () => {
  const EMPTY: readonly string[] = [];
  const lists = (release: 1 | 2) =>
    keyed(
      fromReducer({
        name: "lists",
        version: release,
        versionMin: 1,
        versionFor: () => 1,
        initial: EMPTY,
        apply: (items: readonly string[], item: string) => [item === "" ? EMPTY : [...items, item], null],
        upgrade: (items) => (items.length === 0 ? EMPTY : items),
      }),
    ) as unknown as MachineDefinition<never>;
  const replicas = new Replicas(lists(1), lists(2));
  const { log } = replicas;
  const session = log.open(MINUTE_MS);
  replicas.activate(2);
  log.composite = restored(log.composite);
  log.call(session, 1, "lists", encodeCbor(["a", ""]));
  replicas.assertSameState();
});
