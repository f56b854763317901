import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { KEYSPACE_MACHINE, keyspaceCodecs, keyspaceMachine } from "@quorate/kv";
import {
  decodeReport,
  keyed,
  type Part,
  RANGES_ADDRESS,
  RANGES_MACHINE,
  type RangesCommand,
  rangesCommands,
  rangesMachine,
  rangesQueries,
  rangesResults,
} from "@quorate/keyed";
import {
  CallFailure,
  compose,
  type Composite,
  encodeBatch,
  fromReducer,
  raiseRevision,
  SESSION_MACHINE,
  type Settlement,
} from "@quorate/machine";
import { ALL_KEYS, POSITIONS, routingKeyOfRoom, spanOfKey } from "@quorate/ranges";
import { put } from "../../kv/keyspace/group.ts";
import { imageBytes, LogOfMachines, restored } from "../../machine/log-of-machines.ts";

const overflow = (): number => overflow() + 1;
function revokedProxy(): Error {
  const { proxy, revoke } = Proxy.revocable(new Error("revoked"), {});
  revoke();
  return proxy;
}
/** Records what happens. A number sets the timer. */
const rooms = keyed(
  fromReducer({
    name: "rooms",
    version: 1,
    initial: { seen: [] as readonly unknown[], dueMs: Infinity },
    apply(state, command: string | number, at) {
      if (command === "overflow") overflow();
      if (command === "revoked") throw revokedProxy();
      if (typeof command === "number") return [{ ...state, dueMs: at.logTimeMs + command }, at.session];
      return [{ ...state, seen: [...state.seen, command] }, at.session];
    },
    timer: { dueMs: ({ dueMs }) => dueMs, fire: ({ seen }) => ({ seen: [...seen, "fired"], dueMs: Infinity }) },
    sessionEnded: (state, _session, at) => ({
      ...state,
      seen: [...state.seen, at.isMove === true ? "moved" : "ended"],
    }),
  }),
);
const attempt = (id: string, beganAt = 1) => ({ id, coordinator: 3, beganAt, patienceMs: 2_000 });
const write = (command: string): Part => ({
  kind: "command",
  index: 0,
  address: "rooms",
  command: encodeCbor(["a", command]),
  expected: null,
  isNegated: false,
});
const putPart = (key: string): Part =>
  ({ ...write(""), address: KEYSPACE_MACHINE, command: keyspaceCodecs.command.encode(put(key, "new")) }) as Part;
const read = (keys: number, revision: number): Part => ({
  kind: "read",
  index: 0,
  machine: "rooms",
  span: spanOfKey(routingKeyOfRoom("a")),
  keys,
  revision,
});
const outcomeOf = ({ error, bytes }: Settlement) =>
  error === "" ? rangesResults.decode(bytes).kind : new TextDecoder().decode(bytes).split(" ")[0];

function createGroup(group = 2, begin = (_composite: Composite): void => undefined) {
  const ranges = rangesMachine(group === 2 ? [{ from: 0, end: POSITIONS }] : []);
  const composite = compose([ranges, keyspaceMachine(), rooms], { group });
  begin(composite);
  const log = new LogOfMachines(composite);
  const session = log.open(60_000);
  let number = 0;
  // Each command meets a state that was read from an image.
  const send = (machine: string, bytes: Uint8Array, from = session) => {
    log.composite = restored(log.composite);
    return log.call(from, ++number, machine, bytes);
  };
  const run = (command: RangesCommand) => send(RANGES_ADDRESS, rangesCommands.encode(command));
  return {
    log,
    session,
    run,
    call: (command: string | number, from = session) => send("rooms", encodeCbor(["a", command]), from),
    reserve: (id: string, part: Part, sinceMs?: number) =>
      outcomeOf(
        run({
          kind: "reserve",
          attempt: attempt(id),
          claimant: sinceMs === undefined ? null : { id, sinceMs },
          parts: [part],
        }),
      ),
    decide: (id: string, part: Part, beganAt = log.composite.revision) =>
      outcomeOf(
        run({
          kind: "decide",
          attempt: attempt(id, beganAt),
          claimant: null,
          parts: [part],
          votes: [{ group: 4, revision: 1 }],
          results: [],
          abort: null,
        }),
      ),
    resolve: (id: string, committedAt = 1) => outcomeOf(run({ kind: "resolve", id, committedAt })),
    seen: (waitsUpTo = 0) =>
      (
        decodeCbor(log.composite.query("rooms", encodeCbor({ kind: "ask", key: "a", query: null }), waitsUpTo)) as {
          answer: { seen: unknown[] };
        }
      ).answer.seen,
  };
}

test("with full memory, only what makes rooms grow is refused, so that an attempt can always finish", () => {
  const { log, session } = createGroup();
  const reserve = { kind: "reserve", attempt: attempt("1"), claimant: null, parts: [read(0, 1), write("x")] } as const;
  const decide = { ...reserve, kind: "decide", votes: [], results: [], abort: null } as const;
  const cases: [RangesCommand, boolean][] = [
    [reserve, true],
    [{ ...reserve, parts: [read(0, 1)] }, false],
    [decide, true],
    [{ ...decide, abort: { cause: "blocked", part: 0, reason: "" } }, false],
    [{ kind: "resolve", id: "1", committedAt: 1 }, false],
    [{ kind: "forget", ids: ["1"] }, false],
    [{ kind: "upload", id: "1", offset: 0, bytes: new Uint8Array(1) }, true],
  ];
  for (const [command, expected] of cases) {
    const needs = log.composite.needsMemory({ session, number: 1 }, RANGES_ADDRESS, rangesCommands.encode(command));
    assert.equal(needs, expected, JSON.stringify(command));
  }
});

test("rule 30: timers and ends of sessions wait for shared intents, which then admit no more", () => {
  const { log, reserve, resolve, call, seen } = createGroup();
  const { revision } = call(50, log.open(100));
  assert.deepEqual([reserve("1", read(1, revision)), reserve("2", read(1, revision))], ["reserved", "reserved"]);
  log.pass(200);
  assert.deepEqual([seen(Infinity), reserve("3", read(1, revision))], [[], "blocked"]);
  resolve("1");
  resolve("2", 0);
  log.pass(1);
  assert.deepEqual(seen(), ["ended", "fired"]);
});

test("rule 37: a read no longer holds after a change, with another count, or after a restore", () => {
  const { log, call, decide } = createGroup();
  const { revision } = call("x");
  assert.deepEqual(
    [read(1, revision), read(1, revision - 1), read(0, revision)].map((part, id) => decide(`${id}`, part)),
    ["committed", "changed", "changed"],
  );
  log.composite = restored(log.composite, Buffer.concat(raiseRevision([imageBytes(log.composite.image())], 1_000)));
  assert.deepEqual([decide("4", read(1, revision)), decide("5", read(1, 1_000))], ["changed", "committed"]);
});

test("rule 38: the oldest claim wins, a refused call gets its turn, and claims expire", () => {
  const { log, reserve, resolve, call } = createGroup();
  reserve("1", write("x"));
  assert.deepEqual([reserve("old", write("y"), 5), call("z").error], ["blocked", "OVERLOADED"]);
  resolve("1");
  assert.deepEqual(
    [reserve("young", write("y"), 9), call("z").error, reserve("old", write("y"), 5)],
    ["blocked", "OVERLOADED", "reserved"],
  );
  resolve("old");
  assert.deepEqual([reserve("young", write("y"), 9), call("z").error, call("z").error], ["blocked", "", "OVERLOADED"]);
  log.pass(1_000);
  assert.equal(reserve("2", write("x")), "reserved");
});

test("rules 39, 40 and 42: a move keeps revisions and the time left, ends sessions, and leaves a forward", () => {
  const source = createGroup();
  const target = createGroup(3);
  source.log.pass(5_000);
  for (let count = 0; count < 5; count++) source.call(100);
  const slice = { machine: "rooms", span: ALL_KEYS };
  const reserve = (endsSessions: boolean) =>
    source.run({ kind: "reserve-slice", attempt: attempt("m"), claimant: null, slice, endsSessions });
  const places = () =>
    decodeReport(
      "places",
      source.log.composite.query(RANGES_MACHINE, rangesQueries.encode({ kind: "places", ...slice })),
    ).places.map(({ state, group }) => [state, group]);
  assert.equal(outcomeOf(reserve(false)), "pinned");
  const { revision } = reserve(true);
  assert.deepEqual(places(), [["leaving", 3]]);
  assert.throws(() => source.seen(revision - 1), { code: "OVERLOADED" });
  const { bytes } = decodeReport(
    "export",
    source.log.composite.query(
      RANGES_MACHINE,
      rangesQueries.encode({ kind: "export", id: "m", offset: 0, bytesMax: 1e6 }),
    ),
  );
  const importAt = (version: number) =>
    target.run({
      kind: "import",
      attempt: attempt("m"),
      slice,
      source: { group: 2, revision },
      version,
      uploaded: 0,
      rest: bytes,
    });
  assert.equal(outcomeOf(importAt(2)), "NOT_ACTIVE");
  assert.ok(importAt(1).revision > revision);
  target.log.pass(99);
  assert.deepEqual(target.seen(), ["moved"]);
  target.log.pass(1);
  assert.deepEqual([target.seen(), target.session], [["moved", "fired"], source.session]);
  assert.notEqual(decodeCbor(target.call("x").bytes), source.session);
  source.resolve("m");
  assert.deepEqual([places(), source.call("x").error], [[["forwarded", 3]], "WRONG_GROUP"]);
});

test("rule 28: a part that overflows the stack aborts alike, whether a replica resumes or skips it", () => {
  const { log, session } = createGroup();
  const command = rangesCommands.encode({
    kind: "reserve",
    attempt: attempt("1"),
    claimant: null,
    parts: [write("x"), { ...write("overflow"), index: 1 }],
  });
  const batch = encodeBatch(0, [{ request: { session, number: 1 }, releasedTo: 0, machine: RANGES_ADDRESS, command }]);
  const skipping = restored(log.composite);
  const outcomes: unknown[] = [];
  const reply = (_request: unknown, settlement: Settlement) => void outcomes.push(outcomeOf(settlement));
  assert.throws(
    () => log.composite.step(batch, reply),
    (failure) => {
      assert.ok(failure instanceof CallFailure && failure.call.key === "a");
      failure.resume!([failure.call.index]);
      skipping.step(batch, reply, { slot: 0, skipped: [failure.call.index] });
      return true;
    },
  );
  assert.deepEqual(outcomes, ["MACHINE_FAULT", "MACHINE_FAULT"]);
  assert.deepEqual(imageBytes(skipping.image()), imageBytes(log.composite.image()));
});

test("a part aborts whatever its reducer throws", () => {
  assert.equal(createGroup().reserve("1", write("revoked")), "MACHINE_FAULT");
});

test("rule 30: a read of several keys passes no transaction, because the other keys may be newer", () => {
  const { log, reserve } = createGroup();
  const arrivedAt = log.composite.revision;
  reserve("1", putPart("a"));
  const ask = (...keys: string[]) => {
    const operations = keys.map((from) => ({ kind: "range", range: { kind: "key", from, end: "" } }));
    const reads = operations.map((each) => ({ ...each, after: "", limit: 0, flags: 0 }));
    const query = keyspaceCodecs.query.encode({
      kind: "transaction",
      when: [],
      operations: reads,
      otherwise: [],
    } as never);
    return log.composite.query(KEYSPACE_MACHINE, query, arrivedAt);
  };
  ask("a");
  assert.throws(() => ask("a", "b"), { code: "OVERLOADED" });
});

for (const hadRanges of [true, false]) {
  test(`rule 37: a read from before the upgrade does not hold (${hadRanges ? "with" : "without"} quorate.ranges 1)`, () => {
    const activate = (composite: Composite, versions: [string, number][]) => {
      const activations = versions.map(([name, version]) => composite.activation(name, version, versions[0]![1]));
      composite.step(encodeBatch(0, [], activations), () => undefined);
    };
    const { log, run, call, decide } = createGroup(2, (composite) =>
      activate(composite, [[SESSION_MACHINE, 2], ["rooms", 1], ...(hadRanges ? [[RANGES_MACHINE, 1]] : [])] as never),
    );
    const { revision } = call("read");
    // The room stores no revision yet.
    call("changed");
    assert.equal(run({ kind: "forget", ids: [] }).error, hadRanges ? "NOT_ACTIVE" : "UNKNOWN_MACHINE");
    activate(log.composite, [
      [SESSION_MACHINE, 3],
      [RANGES_MACHINE, 2],
    ]);
    const upgradedAt = log.composite.revision;
    assert.deepEqual([decide("1", read(1, revision)), decide("2", read(1, upgradedAt))], ["changed", "committed"]);
  });
}

test("rule 44: a closed group stands still, and its repair gives each commit a revision", () => {
  const { log, run, reserve, resolve } = createGroup();
  reserve("1", putPart("a"));
  reserve("2", putPart("b"));
  const { revision: closedAt } = run({ kind: "close", lastRevision: null, mayLackEntries: false });
  assert.deepEqual(
    [resolve("1"), resolve("2", 0), outcomeOf(run({ kind: "forget", ids: [] }))],
    ["declined", "declined", "declined"],
  );
  run({ kind: "repair", closedAt, commits: ["1", "2"].map((id) => ({ id, committedAt: 1 })), assignments: [] });
  const range = { kind: "span", from: "a", end: "z" } as const;
  const request = keyspaceCodecs.watch.encode({ range, afterRevision: closedAt, flags: 0 });
  const events = log.composite.watch(KEYSPACE_MACHINE, request, () => undefined).pull(1e6);
  const changes = events.map((bytes) => keyspaceCodecs.event.decode(bytes)).filter(({ kind }) => kind === "changes");
  assert.equal(new Set(changes.map(({ revision }) => revision)).size, 2);
});
