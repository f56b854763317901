import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { effectsMachine, keyed } from "@quorate/keyed";
import { compose, encodeBatch, fromReducer, orderActivation, refuse, VERDICTS } from "@quorate/machine";
import * as fc from "fast-check";
import { decide, Group, recorder, reserve, reserveSlice, resolve, sliceOf, write } from "../keyed-group.ts";
import { alarms, imageBytes, LogOfMachines, notes, repliesOf, restored } from "../log-of-machines.ts";

function obey(log: LogOfMachines, order): void {
  const { round } = log.composite.stops;
  repliesOf(log.composite, encodeBatch(log.nowMs, [], [orderActivation({ round, ...order })]));
}

function stop(log: LogOfMachines, machine: string, fields = {}): void {
  obey(log, { kind: "stop", keeper: 1, suspects: [{ machine, cause: "replicas", revisionFrom: 1 }], ...fields });
}

/** Gives the order that a leader with this release would give. */
function fixTimings(log: LogOfMachines): void {
  obey(log, { kind: "time", timings: log.composite.stops.untimed });
}

function settleAndResume(log: LogOfMachines, machine: string): void {
  obey(log, { kind: "settle" });
  obey(log, { kind: "resume", machine });
}

const CONDUCTS = ["accepts", "rejects", "refuses", "throws", "is due at once", "is due later"] as const;

/** A reducer whose command lists what it does on each replica. */
function moodyOn(replica: number) {
  return fromReducer({
    name: "moody",
    version: 1,
    initial: { dueMs: Infinity },
    checkCommand(conducts) {
      if (conducts[replica] === "rejects") throw new TypeError("no");
      return conducts;
    },
    apply(state, conducts, { logTimeMs }) {
      const conduct = conducts[replica];
      if (conduct === "refuses") refuse("no");
      if (conduct === "throws") throw new Error("no");
      return [conduct === "accepts" ? state : { dueMs: logTimeMs + (conduct === "is due later" ? 15 : 0) }, conduct];
    },
    timer: { dueMs: ({ dueMs }) => dueMs, fire: () => ({ dueMs: Infinity }) },
  });
}

for (const kind of ["a reducer", "rooms"]) {
  test(`stop rules 1 and 2: whatever each replica decides for ${kind}, the revisions are equal, and the tally shows a difference`, async () => {
    const conduct = fc.constantFrom(...CONDUCTS);
    const batches = fc.array(fc.array(fc.tuple(conduct, conduct), { maxLength: 3 }), { maxLength: 6 });
    await fc.assert(
      fc.property(batches, (program) => {
        const [one, other] = [0, 1].map((replica) => {
          const log = new LogOfMachines(compose([kind === "rooms" ? keyed(moodyOn(replica)) : moodyOn(replica)]));
          fixTimings(log);
          const session = log.open(60_000);
          let number = 0;
          const revisions = program.map((commands) => {
            log.nowMs += 10;
            const encode = (command) => encodeCbor(kind === "rooms" ? ["a", command] : command);
            log.batch(commands.map((command) => [{ session, number: ++number }, 0, "moody", encode(command)]));
            return log.composite.revision;
          });
          return { revisions, tally: log.composite.stops.listTallies()[0][1] };
        });
        assert.deepEqual(one.revisions, other.revisions);
        assert.equal(
          one.tally === other.tally,
          program.flat().every(([first, second]) => first === second),
        );
      }),
      { seed: 1, numRuns: 60 },
    );
  });
}

test("stop rule 1: a release that adds a timer takes the revisions of the log, as the release before does", () => {
  const { timer, ...withoutTimer } = recorder;
  const [newer, older] = [{ ...withoutTimer, timer }, withoutTimer].map(
    (definition) => new Group({ machines: [keyed(fromReducer(definition))] }),
  );
  const revisionsAfterCall = () => [newer, older].map((group) => (group.call("a", "x"), group.revision));
  assert.deepEqual(revisionsAfterCall(), [2, 2]);
  const timings = newer.composite.stops.untimed;
  for (const { log } of [newer, older]) obey(log, { kind: "time", timings });
  older.restart();
  assert.deepEqual(revisionsAfterCall(), [6, 6]);
  assert.deepEqual([newer.composite.stops.untimed, older.composite.stops.untimed], [[], []]);
});

test("stop rules 1 and 2: a transaction that only one replica aborts shifts no revision, and shows in the verdicts", () => {
  for (const conduct of ["rejects", "refuses", "throws", "is due later"]) {
    const [one, other] = [0, 1].map((replica) => {
      const group = new Group({ machines: [keyed(moodyOn(replica))] });
      fixTimings(group.log);
      const part = (key: string, conducts) => write(key, conducts, { address: "moody" });
      group.run(reserve("t", [part("a", ["accepts", "accepts"]), { ...part("b", ["accepts", conduct]), index: 1 }]));
      group.call("a", ["accepts", "accepts"], group.session, "moody");
      return { revision: group.revision, verdicts: new Map(group.composite.stops.listTallies()).get(VERDICTS) };
    });
    assert.equal(one.revision, other.revision, conduct);
    assert.equal(one.verdicts === other.verdicts, conduct === "is due later", conduct);
  }
});

test("stop rule 2: the tally shows effects and parts of transactions that differ, although no state does", () => {
  const talliesOf = (act: (group: Group) => unknown) =>
    ["one", "other"].map((word) => {
      const apply = (state, command, _at, room) => {
        if (command === "send") room.addJob("mail", word);
        if (command === "refuse") refuse(word);
        return [command === "store" ? word : state, null];
      };
      const rooms = keyed(fromReducer({ name: "rooms", version: 1, initial: "", effects: true, apply }));
      const group = new Group({ machines: [effectsMachine({ onWork() {}, addJob: assert.fail }), rooms] });
      act(group);
      return new Map(group.composite.stops.listTallies()).get("rooms");
    });
  assert.equal(new Set(talliesOf((group) => group.run(reserve("t", [write("a", "look")])))).size, 1);
  for (const act of [
    (group: Group) => group.call("a", "send"),
    (group: Group) => group.run(reserve("t", [write("a", "refuse")])),
    (group: Group) => group.run(reserve("t", [write("a", "store")])),
  ])
    assert.equal(new Set(talliesOf(act)).size, 2, String(act));
});

test("stop rule 5: a stopped machine misses nothing, also across a restart, and the others go on", () => {
  const log = new LogOfMachines(compose([notes, alarms]));
  const [caller, leaver] = [log.open(60_000), log.open(60_000)];
  log.call(caller, 1, "alarms", encodeCbor(["wake", 10]));
  stop(log, "notes");
  const refused = log.note(caller, 2, "a");
  assert.deepEqual([refused.error, refused.revision], ["MACHINE_STOPPED", 0]);
  assert.throws(() => log.notes(), { code: "MACHINE_STOPPED", outcome: "not-applied" });
  assert.equal(log.call(caller, 3, "alarms", encodeCbor(["later", 1e6])).error, "");
  stop(log, "alarms");
  assert.ok(log.composite.dueMs() > 1_000, "a stopped timer asks for no clock step");
  log.pass(100);
  log.close(leaver, 1);
  log.close(log.open(60_000), 1);
  const bytes = imageBytes(log.composite.image());
  log.composite = restored(log.composite);
  assert.deepEqual(imageBytes(log.composite.image()), bytes);
  settleAndResume(log, "notes");
  assert.deepEqual(log.notes(), { notes: [], ended: [leaver] });
  const resumedAt = log.composite.revision;
  obey(log, { kind: "resume", machine: "alarms" });
  assert.ok(log.composite.activeMachines.get("alarms").machine.rung[0][1] > resumedAt);
});

test("stop rule 5: a leader without memory or disk space does not run a stopped machine on trial", () => {
  let runs = 0;
  const counted = fromReducer({ name: "counted", version: 1, initial: "long", apply: (_, text) => [text, ++runs] });
  const log = new LogOfMachines(compose([counted]));
  const call = [{ session: log.open(60_000), number: 1 }, "counted", encodeCbor("")] as const;
  const ask = () => [log.composite.needsMemory(...call), log.composite.freesSpace(...call)];
  assert.deepEqual([ask(), runs], [[false, true], 2]);
  stop(log, "counted");
  assert.deepEqual([ask(), runs], [[true, false], 2]);
});

test("stop rule 5: stopped rooms join no transaction and do not move, but a decided transaction is completed", () => {
  const group = new Group({ machines: [keyed(fromReducer(recorder))] });
  assert.equal(group.outcome(reserve("decided", [write("a", "x")])), "reserved");
  group.run(reserveSlice("begun", sliceOf("c")));
  stop(group.log, "rooms");
  assert.throws(() => group.report({ kind: "export", id: "begun", offset: 0, bytesMax: 1e6 }), {
    code: "MACHINE_STOPPED",
  });
  for (const command of [
    reserve("t", [write("b", "y")]),
    decide("t", [write("b", "y")]),
    reserveSlice("move", sliceOf("b")),
  ])
    assert.equal(group.outcome(command), "MACHINE_STOPPED", command.kind);
  group.run(resolve("decided"));
  settleAndResume(group.log, "rooms");
  assert.deepEqual([group.seen("a"), group.seen("b")], ["x", ""]);
});

test("stop rules 6 and 9: an order of another round has no effect unless it stops a running machine, and a resume awaits the dispute", () => {
  const log = new LogOfMachines(compose([notes, alarms]));
  const { stops } = log.composite;
  const describe = () => [stops.keeper, ...stops.list().map(({ machine }) => machine)];
  stop(log, "notes");
  stop(log, "notes", { round: 0, keeper: 2 });
  obey(log, { kind: "settle", round: 0 });
  stop(log, "kv", { round: 0, keeper: 2 });
  assert.deepEqual(describe(), [1, "notes"]);
  stop(log, "alarms", { round: 0, keeper: 3 });
  obey(log, { kind: "resume", machine: "notes" });
  assert.deepEqual(describe(), [1, "notes", "alarms"]);
  obey(log, { kind: "settle" });
  assert.deepEqual(describe(), [null, "alarms"]);
});

test("a log before version 12 keeps its revisions, and has no tallies", () => {
  const group = new Group({ versions: { session: 11, "quorate.ranges": 1, rooms: 1 } });
  const before = group.revision;
  assert.deepEqual([group.call("a", "nonsense"), group.call("a", "x")], ["BAD_COMMAND", "x"]);
  assert.deepEqual([group.revision, group.composite.stops.listTallies()], [before + 1, []]);
});
