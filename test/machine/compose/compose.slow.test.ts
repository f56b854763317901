import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, QuorateError } from "@quorate/base";
import { keyed, RANGES_MACHINE } from "@quorate/keyed";
import {
  compose,
  type Composite,
  DATE_MACHINE,
  encodeBatch,
  fromReducer,
  type MachineDefinition,
  type MachineFault,
  SESSION_LIMITS,
  SESSION_MACHINE,
  sessionCommands,
  type SessionLimits,
  sessionResults,
  type Settlement,
  settlementError,
} from "@quorate/machine";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { digestReply, digestStep } from "../../../packages/machine/src/contract/digest.ts";
import { begun } from "../begun.ts";
import {
  alarms,
  type AlarmShape,
  changed,
  imageBytes,
  LogOfMachines,
  notes,
  repliesOf,
  restored,
} from "../log-of-machines.ts";
import { decide, Group, recorder, reserve, resolve, rooms, sliceOf, write } from "../keyed-group.ts";

function logOf(limits: Partial<SessionLimits> = {}): LogOfMachines {
  return new LogOfMachines(compose([notes, alarms], { limits }));
}

function words(settlement: Settlement): string {
  return new TextDecoder().decode(settlement.bytes);
}

for (const { name, run } of machineSuite(alarms, {
  command: (random) => [`text ${Math.floor(random() * 9)}`, Math.floor(random() * 200)],
  query: (random) => `text ${Math.floor(random() * 9)}`,
})) {
  test(name, run);
}

test("a copy of a request gets the first settlement, takes no revision, and does nothing", () => {
  const log = logOf();
  const session = log.open(5000);
  const first = log.note(session, 1, "a");
  log.nowMs += 100;
  const again = log.note(session, 1, "a");
  assert.deepEqual(again, first);
  assert.equal(log.composite.revision, first.revision);
  assert.equal(log.notes().notes.length, 1);
});

test("sessions travel in the image: a copy after a restore is still not applied again", () => {
  const log = logOf();
  const session = log.open(5000);
  const first = log.note(session, 1, "a");
  log.settle(session, 2, 3);
  log.composite = restored(log.composite);
  assert.deepEqual(log.note(session, 1, "a"), first);
  assert.equal(log.note(session, 3, "burnt").error, "BURNT");
  assert.deepEqual(log.notes().notes, [[session, "a"]]);
  log.pass(5000);
  assert.equal(log.note(session, 4, "late").error, "SESSION_ENDED");
});

test("nothing but the log decides: with another clock and another random source, the same batches give the same bytes", () => {
  const play = (): Uint8Array => {
    const log = logOf();
    const [short, long] = [log.open(500), log.open(2000)];
    for (let number = 1; number <= 5; number++) {
      log.call(short, number, "alarms", encodeCbor([`ring ${number}`, number * 100]));
      log.note(long, number, `note ${number}`, number - 1);
      log.pass(150);
    }
    return imageBytes(log.composite.image());
  };
  const expected = play();
  const [now, random] = [Date.now, Math.random];
  try {
    Date.now = () => 4e12;
    Math.random = () => 0.999;
    assert.deepEqual(play(), expected);
  } finally {
    [Date.now, Math.random] = [now, random];
  }
});

test("a released number is never applied again, and its result is gone", () => {
  const log = logOf();
  const session = log.open(5000);
  log.note(session, 1, "a");
  log.note(session, 2, "b", 1);
  const late = log.note(session, 1, "a");
  assert.deepEqual([late.error, late.revision], ["RELEASED", 0]);
  assert.equal(log.note(session, 9, "released before it was sent", 9).error, "RELEASED");
  assert.equal(log.notes().notes.length, 2);
  assert.equal(settlementError({ session, number: 1 }, late)?.outcome, "unknown");
});

test("a number below 1 is nobody's", () => {
  const log = logOf();
  const session = log.open(5000);
  assert.equal(log.note(session, 0, "a").error, "RELEASED");
  assert.equal(log.call(0, 0, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs: 1 })).error, "BAD_COMMAND");
});

test("settle says what was applied, and burns what was not", () => {
  const log = logOf();
  const session = log.open(5000);
  const applied = log.note(session, 1, "a");
  const { reason, ...fault } = log.note(session, 2, "boom");
  assert.equal(reason, "boom");
  const told = [1, 2, 3, 3].map((number, index) =>
    sessionResults.decodeSettled(log.settle(session, 10 + index, number).bytes),
  );
  assert.deepEqual(told, [
    { outcome: "applied", settlement: applied },
    { outcome: "applied", settlement: fault },
    { outcome: "not-applied" },
    { outcome: "not-applied" },
  ]);
  const late = log.note(session, 3, "too late");
  assert.deepEqual([late.error, late.revision], ["BURNT", 0]);
  assert.deepEqual(log.notes().notes, [[session, "a"]]);
});

test("settle of a released number says that it is forgotten, and of a refused one that it was not applied", () => {
  const log = logOf();
  const session = log.open(5000);
  log.note(session, 1, "a");
  log.call(session, 2, "nobody", encodeCbor("a"));
  assert.deepEqual(sessionResults.decodeSettled(log.settle(session, 3, 1, 1).bytes), { outcome: "forgotten" });
  assert.deepEqual(sessionResults.decodeSettled(log.settle(session, 4, 2).bytes), { outcome: "not-applied" });
});

test("a settle has a number too: a copy of it gets the first answer, though the world has moved on", () => {
  const log = logOf();
  const session = log.open(5000);
  log.note(session, 1, "a");
  const first = log.settle(session, 2, 1);
  log.note(session, 3, "b", 1);
  assert.deepEqual(log.settle(session, 2, 1), first);
});

test("an opening asked for twice opens one session, and says the same", () => {
  const log = logOf();
  const command = sessionCommands.encodeOpen({ ttlMs: 5000 });
  const first = log.call(0, 777, SESSION_MACHINE, command);
  log.nowMs += 1000;
  assert.deepEqual(log.call(0, 777, SESSION_MACHINE, command), first);
  log.composite = restored(log.composite);
  assert.deepEqual(log.call(0, 777, SESSION_MACHINE, command), first);
  assert.equal(log.composite.revision, first.revision);
});

test("the lifetime granted lies within the limits", () => {
  const log = logOf({ ttlMsMin: 1000, ttlMsMax: 9000 });
  const granted = [1, 5000.5, 1e12].map((ttlMs, index) => {
    const { bytes } = log.call(0, 50 + index, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs }));
    return sessionResults.decodeOpened(bytes).ttlMs;
  });
  assert.deepEqual(granted, [1000, 5000.5, 9000]);
});

test("session 0 opens sessions and does nothing else", () => {
  const log = logOf();
  for (const [machine, command] of [
    ["notes", encodeCbor("a")],
    [SESSION_MACHINE, sessionCommands.encodeRenew()],
    [SESSION_MACHINE, new Uint8Array(3)],
  ] as const) {
    const settlement = log.call(0, 5, machine, command);
    assert.deepEqual([settlement.error, settlement.revision], ["BAD_COMMAND", 0]);
  }
  assert.equal(log.composite.revision, 0);
});

test("a repeated renewal renews nothing: its time was counted from its first application", () => {
  const log = logOf();
  const session = log.open(1000);
  const first = log.renew(session, 1);
  log.nowMs = 900;
  assert.deepEqual(log.renew(session, 1), first);
  assert.equal(log.composite.dueMs(), 1000);
});

test("an ended session is never revived, and each machine is told of its end once", () => {
  const log = logOf();
  const session = log.open(1000);
  log.call(session, 1, "alarms", encodeCbor(["mine", 100]));
  const closed = log.close(session, 2);
  assert.equal(closed.error, "");
  sessionResults.decodeClosed(closed.bytes);
  assert.equal(log.composite.dueMs(), Infinity, "what the session owned went with it");
  for (const settlement of [
    log.note(session, 3, "a"),
    log.close(session, 2),
    log.renew(session, 4),
    log.settle(session, 5, 1),
  ]) {
    assert.deepEqual([settlement.error, settlement.revision], ["SESSION_ENDED", 0]);
  }
  log.pass(5000);
  assert.deepEqual(log.notes().ended, [session]);
  assert.notEqual(log.open(1000), session);
});

test("of sessions that end together, none lives any more when machines are told", () => {
  const lives: boolean[][] = [];
  const watcher = changed(alarms, (machine, context) => {
    machine.sessionEnded = () => void lives.push([1, 2, 3].map((session) => context.sessionLives(session)));
  });
  const log = new LogOfMachines(compose([watcher]));
  log.open(1000);
  log.open(900);
  log.open(1001);
  log.pass(1000);
  assert.deepEqual(lives, [
    [false, false, true],
    [false, false, true],
  ]);
});

test("log time never goes back, whatever a batch is stamped", () => {
  const log = logOf();
  log.pass(1000);
  log.nowMs = 10;
  const session = log.open(5000);
  assert.equal(log.composite.logTimeMs, 1000);
  assert.equal(log.renew(session, 1).logTimeMs, 1000);
});

test("machines ask each other: a lock is held under its token, and by nobody where no machine keeps locks", () => {
  const asked: boolean[] = [];
  const asking = changed(notes, (machine, context) => {
    const { apply } = machine;
    machine.apply = (command, at) => {
      asked.push(context.holdsLock("door", 3), context.sessionLives(at.session));
      return apply.call(machine, command, at);
    };
  });
  const log = new LogOfMachines(compose([asking, alarms]));
  const session = log.open(9000);
  log.call(session, 1, "alarms", encodeCbor(["door", 10]));
  log.note(session, 2, "not yet");
  log.nowMs = 10;
  log.note(session, 3, "now, at revision 4");
  assert.deepEqual(asked, [false, true, false, true]);
  const alone = new LogOfMachines(compose([asking]));
  alone.note(alone.open(100), 1, "a");
  assert.deepEqual(asked.slice(4), [false, true]);
});

test("a lock keeper answers as of the step that asks", () => {
  let holds: ((token: number) => boolean) | null = null;
  const asking = changed(notes, (_machine, context) => {
    holds = (token) => context.holdsLock("door", token);
  });
  const log = new LogOfMachines(compose([asking, alarms]));
  log.call(log.open(9000), 1, "alarms", encodeCbor(["door", 10]));
  log.pass(10);
  assert.deepEqual([holds!(3), holds!(2)], [true, false]);
  log.composite = restored(log.composite);
  assert.deepEqual([holds!(3), holds!(2)], [true, false], "after a restore, too");
});

test("a machine that throws makes a fault, and one that does not understand refuses: for ever, in words that do not depend on the throw", () => {
  const faults: MachineFault[] = [];
  const log = new LogOfMachines(compose([notes], { onFault: (fault) => faults.push(fault) }));
  const session = log.open(5000);
  const threw = log.note(session, 1, "boom");
  const garbled = log.call(session, 2, "notes", Uint8Array.of(0xff));
  const wrong = log.call(session, 3, "notes", encodeCbor(42));
  const notSession = log.call(session, 4, SESSION_MACHINE, encodeCbor([9]));
  const openInside = log.call(session, 5, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs: 1000 }));
  const itself = log.settle(session, 6, 6);
  assert.deepEqual(
    [threw, garbled, wrong, notSession, openInside, itself].map((settlement) => [
      settlement.error,
      settlement.revision,
      words(settlement),
    ]),
    [
      ["MACHINE_FAULT", 2, "the machine failed at the command"],
      ["BAD_COMMAND", 0, "the machine does not understand the command"],
      ["BAD_COMMAND", 0, "the machine does not understand the command"],
      ["MACHINE_FAULT", 5, "not a command of sessions"],
      ["MACHINE_FAULT", 6, "not a command of sessions"],
      ["MACHINE_FAULT", 7, "not a command of sessions"],
    ],
  );
  assert.deepEqual(log.note(session, 1, "boom"), threw);
  assert.deepEqual(
    faults.map(({ machine, during, revision, request }) => [machine, during, revision, request?.number]),
    [
      ["notes", "apply", 2, 1],
      [SESSION_MACHINE, "apply", 5, 4],
      [SESSION_MACHINE, "apply", 6, 5],
      [SESSION_MACHINE, "apply", 7, 6],
    ],
  );
  assert.ok(faults[0]!.error instanceof RangeError);
});

test("a machine that throws at time or at the end of a session stops neither the others nor the log", () => {
  const faults: string[] = [];
  const broken: MachineDefinition<AlarmShape> = changed({ ...alarms, name: "broken" }, (machine) => {
    machine.advance = () => {
      throw new Error("at time");
    };
    machine.sessionEnded = () => {
      throw new Error("at the end");
    };
  });
  delete (broken as { lockKeeper?: unknown }).lockKeeper;
  const log = new LogOfMachines(
    compose([broken, notes, alarms], { onFault: ({ machine, during }) => faults.push(`${machine} ${during}`) }),
  );
  const [owner, other] = [log.open(9000), log.open(1000)];
  log.call(owner, 1, "broken", encodeCbor(["a", 1000]));
  log.call(owner, 2, "alarms", encodeCbor(["b", 1000]));
  log.pass(1000);
  assert.deepEqual(faults, ["broken sessionEnded", "broken advance"]);
  assert.deepEqual(log.notes().ended, [other]);
  assert.equal(decodeCbor(log.composite.query("alarms", encodeCbor("b"))), true);
});

test("a machine that throws where no command is applied is reported, and the others go on", () => {
  const faults: string[] = [];
  const fail = (): never => {
    throw new RangeError("broken");
  };
  const broken = changed({ ...notes, name: "broken" }, (machine) => {
    Object.assign(machine, { dueMs: fail, query: fail, image: fail });
    machine.watch = (_request, wake) => {
      wake();
      return { pull: fail, close: () => undefined };
    };
  });
  const onFault = ({ machine, during }: MachineFault): void => void faults.push(`${machine} ${during}`);
  const log = new LogOfMachines(compose([broken, notes], { onFault }));
  const session = log.open(5000);
  assert.equal(log.note(session, 1, "a").error, "");
  assert.equal(log.composite.dueMs(), 5000, "only the session is due");
  assert.deepEqual([...new Set(faults.splice(0))], ["broken dueMs"]);
  const request = encodeCbor(null);
  assert.throws(() => log.composite.query("broken", request), /^RangeError: broken/);
  assert.throws(() => log.composite.watch("broken", request, () => undefined).pull(1000), /^RangeError: broken/);
  const image = log.composite.image();
  assert.throws(
    () => imageBytes(image),
    (error) =>
      error instanceof QuorateError &&
      error.code === "MACHINE_FAULT" &&
      /"broken" threw while it encoded its state for a snapshot: RangeError: broken/.test(error.message),
  );
  assert.deepEqual(faults, ["broken query", "broken watch", "broken image"]);
});

test("a command for a machine that is not there burns its number, and is no step", () => {
  const log = logOf();
  const session = log.open(5000);
  const refused = log.call(session, 1, "nobody", encodeCbor("a"));
  assert.deepEqual([refused.error, refused.revision, log.composite.revision], ["UNKNOWN_MACHINE", 0, 1]);
  assert.equal(log.note(session, 1, "a").error, "UNKNOWN_MACHINE");
  assert.equal(settlementError({ session, number: 1 }, refused)?.outcome, "not-applied");
});

test("too many unreleased results: refused before it is applied, and the number is burnt", () => {
  const log = logOf({ resultsMax: 3 });
  const session = log.open(5000);
  for (const number of [1, 2, 3]) assert.equal(log.note(session, number, `n${number}`).error, "");
  const refused = log.note(session, 4, "n4");
  assert.deepEqual([refused.error, refused.revision, log.notes().notes.length], ["OVERLOADED", 0, 3]);
  assert.equal(log.renew(session, 5).error, "", "a session can still renew");
  assert.deepEqual(sessionResults.decodeSettled(log.settle(session, 6, 4).bytes), { outcome: "not-applied" });
  assert.equal(log.note(session, 7, "after a release", 6).error, "");
  assert.equal(log.note(session, 4, "n4").error, "RELEASED");
  assert.equal(log.notes().notes.length, 4);
});

test("too many bytes of unreleased results are refused alike", () => {
  const echo = fromReducer<null, string, string>({
    name: "echo",
    version: 1,
    initial: null,
    apply: (state, text) => [state, text],
  });
  const log = new LogOfMachines(compose([echo], { limits: { unreleasedBytesMax: 1000 } }));
  const session = log.open(5000);
  const long = encodeCbor("a".repeat(2000));
  assert.equal(log.call(session, 1, "echo", long).error, "", "one result may go beyond");
  assert.equal(log.call(session, 2, "echo", long).error, "OVERLOADED");
  assert.equal(log.call(session, 3, "echo", long, 2).error, "");
});

const BYTES_MAX = 1000;

/**
 * Keeps all texts that it received, and returns the last one `times` times. For the text
 * `functions`, its result is a function, which cannot be encoded.
 */
const repeater = fromReducer<readonly string[], readonly [text: string, times: number], unknown>({
  name: "repeater",
  version: 1,
  initial: [],
  apply: (state, [text, times]) => [
    [...state, text],
    text === "functions" ? (): void => {} : Array.from({ length: times }, () => text),
  ],
});

test("a pure reducer whose result is too large changes nothing, and its client is told so for good", () => {
  const log = new LogOfMachines(compose([repeater], { limits: { resultBytesMax: BYTES_MAX } }));
  const session = log.open(5000);
  const call = (number: number, text: string, times: number): Settlement =>
    log.call(session, number, "repeater", encodeCbor([text, times]));
  assert.equal(call(1, "a".repeat(100), 9).error, "");
  const refused = call(2, "b".repeat(100), 10);
  assert.deepEqual([refused.error, refused.revision], ["TOO_LARGE", 0]);
  assert.equal(settlementError({ session, number: 2 }, refused)?.outcome, "not-applied");
  assert.deepEqual(call(2, "b".repeat(100), 10), refused, "a copy has the same answer");
  // In full, this result would have ten gigabytes.
  assert.equal(call(3, "c".repeat(1_000_000), 10_000).error, "TOO_LARGE");
  assert.equal(call(4, "functions", 1).error, "MACHINE_FAULT");
  assert.deepEqual(decodeCbor(log.composite.query("repeater", encodeCbor(null))), ["a".repeat(100)]);
});

test("a machine that cannot take a command back stays changed, and the result that is too large is dropped", () => {
  const stubborn = changed(repeater, (machine) => Object.assign(machine, { undo: undefined }));
  const log = new LogOfMachines(compose([stubborn], { limits: { resultBytesMax: BYTES_MAX } }));
  const session = log.open(5000);
  const dropped = log.call(session, 1, "repeater", encodeCbor(["a".repeat(100), 10]));
  assert.deepEqual([dropped.error, dropped.revision], ["TOO_LARGE", 2]);
  assert.match(words(dropped), /was applied, but its result has more than 1000 bytes/);
  assert.equal(settlementError({ session, number: 1 }, dropped)?.outcome, "applied");
  const settled = sessionResults.decodeSettled(log.settle(session, 2, 1).bytes);
  assert.deepEqual(settled, { outcome: "applied", settlement: dropped });
  assert.deepEqual(decodeCbor(log.composite.query("repeater", encodeCbor(null))), ["a".repeat(100)]);
});

test("answers and events have the same bound as results", () => {
  const log = new LogOfMachines(compose([repeater], { limits: { resultBytesMax: BYTES_MAX } }));
  const session = log.open(5000);
  const watcher = log.composite.watch("repeater", encodeCbor(null), () => {});
  assert.equal(watcher.pull(100).length, 1);
  for (const number of [1, 2]) log.call(session, number, "repeater", encodeCbor(["a".repeat(600), 1]));
  const tooLarge = (error: unknown): boolean =>
    error instanceof QuorateError && error.code === "TOO_LARGE" && error.outcome === "not-applied";
  assert.throws(() => log.composite.query("repeater", encodeCbor(null)), tooLarge);
  assert.throws(() => watcher.pull(100), tooLarge);
});

test("every limit that decides what a step does is listed for the other replicas", () => {
  const limited = { ...notes, limits: { notesMax: 7 } };
  const { limits } = compose([limited], { limits: { resultBytesMax: BYTES_MAX } });
  assert.deepEqual([limits["notes.notesMax"], limits["session.resultBytesMax"]], [7, BYTES_MAX]);
  assert.equal(Object.keys(limits).length, 1 + Object.keys(SESSION_LIMITS).length);
});

test("a session that never releases ends, so that its memory does", () => {
  const log = logOf({ resultsMax: 2, settlementsMax: 4 });
  const session = log.open(5000);
  for (const number of [1, 2, 3, 4]) log.note(session, number, `n${number}`);
  const last = log.renew(session, 5);
  assert.deepEqual(
    [last.error, words(last)],
    ["SESSION_ENDED", "the session ended because it left too many results unreleased"],
  );
  assert.deepEqual(log.notes().ended, [], "its client may still rely on it");
  log.pass(5000);
  assert.deepEqual(log.notes().ended, [session]);
  assert.equal(settlementError({ session, number: 5 }, last)?.outcome, "unknown");
});

test("a client whose sessions release nothing cannot keep the others from writing", () => {
  const log = logOf({ unreleasedBytesTotalMax: 200 });
  const honest = log.open(5000);
  const greedy = Array.from({ length: 10 }, () => log.open(5000));
  const results = greedy.map((session) => log.note(session, 1, "greedy").error);
  assert.ok(results.includes("OVERLOADED"), "all results fit");
  // Its first command may be refused too, but then the log makes room for the next one.
  log.note(honest, 1, "honest");
  assert.equal(log.note(honest, 2, "honest", 1).error, "");
  assert.ok(greedy.some((session) => log.renew(session, 2).error === "SESSION_ENDED"));
});

for (const { what, send } of [
  { what: "renewals", send: (log, session, number) => log.renew(session, number) },
  { what: "questions about one result", send: (log, session, number) => log.settle(session, number, 1) },
  { what: "calls of no machine", send: (log, session, number) => log.call(session, number, "nobody", encodeCbor(0)) },
]) {
  test(`unreleased results of ${what} cannot exceed the limit of all sessions`, () => {
    const log = logOf({ unreleasedBytesTotalMax: 200 });
    const session = log.open(5000);
    log.note(session, 1, "first");
    const errors = Array.from({ length: 8 }, (_, index) => send(log, session, index + 2).error);
    assert.equal(errors.at(-1), "SESSION_ENDED");
    assert.deepEqual(log.notes().ended, [], "its client may still rely on it");
  });
}

test("more sessions than allowed are refused, and one that ends makes room", () => {
  const log = logOf({ sessionsMax: 2 });
  const first = log.open(5000);
  log.open(5000);
  const refused = log.call(0, 99, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs: 5000 }));
  assert.equal(refused.error, "OVERLOADED");
  assert.equal(settlementError({ session: 0, number: 99 }, refused)?.outcome, "unknown");
  log.close(first, 1);
  assert.ok(log.open(5000) > first);
});

test("queries and watches speak of machines that are there, in words they understand", () => {
  const { composite } = logOf();
  const code = (expected: string) => (error: unknown) => error instanceof QuorateError && error.code === expected;
  assert.throws(() => composite.query("nobody", encodeCbor(null)), code("UNKNOWN_MACHINE"));
  assert.throws(() => composite.query("notes", encodeCbor(1)), code("BAD_COMMAND"));
  assert.throws(() => composite.watch("alarms", encodeCbor(null), () => {}), code("BAD_COMMAND"));
  assert.throws(() => composite.watch("notes", Uint8Array.of(0xff), () => {}), code("BAD_COMMAND"));
  assert.throws(() => composite.watch(SESSION_MACHINE, encodeCbor(null), () => {}), code("UNKNOWN_MACHINE"));
});

test("a refusal that a machine words itself reaches the asker as it is", () => {
  const refusing = changed(notes, (machine) => {
    machine.query = () => {
      throw new QuorateError("COMPACTED", "gone", { outcome: "not-applied" });
    };
  });
  assert.throws(
    () => begun(compose([refusing])).query("notes", encodeCbor(null)),
    (error) => error instanceof QuorateError && error.code === "COMPACTED",
  );
});

test("replicas that apply the same have the same digest; one result that differs, and it differs for good", () => {
  const honest = logOf();
  const session = honest.open(5000);
  honest.note(session, 1, "a");
  honest.note(session, 2, "b");
  const lying = changed(notes, (machine) => {
    const { apply } = machine;
    machine.apply = (command, at) => apply.call(machine, command, at) + (at.revision === 2 ? 1 : 0);
  });
  const digests = (composite: Composite): number[] =>
    honest.batches.map((batch) => {
      repliesOf(composite, batch);
      return composite.digest;
    });
  const right = digests(begun(compose([notes, alarms])));
  const wrong = digests(begun(compose([lying, alarms])));
  assert.equal(right.at(-1), honest.composite.digest);
  assert.equal(right[0], wrong[0]);
  assert.notEqual(right[1], wrong[1]);
  assert.notEqual(right[2], wrong[2]);
});

test("bytes that are no batch change nothing", () => {
  const log = logOf();
  log.note(log.open(5000), 1, "a");
  const before = imageBytes(log.composite.image());
  const damaged = encodeBatch(9999, []);
  damaged[3]! ^= 1;
  assert.throws(
    () => log.composite.step(damaged, () => {}),
    (error) => error instanceof QuorateError && error.code === "LOG_CORRUPT",
  );
  assert.deepEqual(imageBytes(log.composite.image()), before);
});

test("machines that cannot be composed are refused in words", () => {
  const named = (name: string, version = 1): typeof notes => ({ ...notes, name, version });
  const refused: readonly (readonly [readonly MachineDefinition<never>[], RegExp])[] = [
    [[named(SESSION_MACHINE)], /"session" is reserved/],
    [[named("")], /must have 1 to 48 characters/],
    [[named("m".repeat(49))], /must have 1 to 48 characters/],
    [[named("a@2")], /contains an "@"/],
    [[named("a"), named("a")], /two machines are named "a"/],
    [[named("a", 0)], /version 0 of "a"/],
    [[alarms, { ...alarms, name: "b" }], /two machines keep locks/],
    [[{ ...notes, create: () => assert.fail("no state") }], /"notes" threw while it created .*: no state/],
  ].map(([definitions, message]) => [definitions, message] as never);
  for (const [definitions, message] of refused) {
    assert.throws(
      () => compose(definitions as never),
      (error) => error instanceof QuorateError && error.code === "BAD_OPTION" && message.test(error.message),
    );
  }
  assert.doesNotThrow(() => compose([], { limits: SESSION_LIMITS }));
});

test("running out of stack is no result: the step throws, unless the request is to be skipped", () => {
  const endless = (): number => 1 + endless();
  const deep = fromReducer<readonly number[], number, number>({
    name: "deep",
    version: 1,
    initial: [],
    apply: (state, depth) => [[...state, depth], depth === Infinity ? endless() : depth],
  });
  const log = new LogOfMachines(compose([deep]));
  const session = log.open(5000);
  assert.equal(log.call(session, 1, "deep", encodeCbor(7)).error, "");
  assert.throws(
    () => log.call(session, 2, "deep", encodeCbor(Infinity)),
    (error) => error instanceof QuorateError && error.code === "OUT_OF_RESOURCES" && error.request?.number === 2,
  );
  const skipping = begun(compose([deep], { skippedRequests: [{ session, number: 2 }] }));
  const settlements = log.batches.flatMap((batch) => repliesOf(skipping, batch));
  assert.deepEqual(
    settlements.map(({ error }) => error),
    ["", "", "MACHINE_FAULT"],
  );
  assert.deepEqual(decodeCbor(skipping.query("deep", encodeCbor(null))), [7]);
  // Another group may have a session with the same id.
  const skippedRequests = [{ session, number: 2, group: 5 }];
  for (const group of [1, 5]) {
    const errors: unknown[] = [];
    const other = begun(compose([deep], { group, skippedRequests }));
    try {
      for (const batch of log.batches) repliesOf(other, batch);
    } catch (error) {
      errors.push(error instanceof QuorateError && error.code);
    }
    assert.deepEqual(errors, group === 5 ? [] : ["OUT_OF_RESOURCES"]);
  }
});

test("only the listed requests of this group are skipped, also commands of transactions", () => {
  const skippedRequests = [
    { session: 1, number: 2, group: 2 },
    { session: 1, number: 4, group: 2 },
    { session: 9, number: 1, group: 2 },
    { session: 1, number: 3 },
  ];
  const group = new Group({ skippedRequests });
  assert.deepEqual(
    ["a", "b", "c"].map((text) => group.call("a", text)),
    ["a", "MACHINE_FAULT", "ac"],
  );
  assert.deepEqual([group.outcome(decide("t", [write("a", "d")])), group.seen("a")], ["MACHINE_FAULT", "ac"]);
});

test("a command needs memory unless it is refused, throws, shrinks the state, or its machine ignores full memory", () => {
  const plain = fromReducer({ ...recorder, name: "plain" });
  const { composite } = new Group({
    machines: [plain, alarms, { ...alarms, name: "small", lockKeeper: undefined, ignoresFullMemory: true }],
  });
  for (const [machine, command, expected] of [
    ["plain", "x", true],
    ["plain", "overflow", true],
    ["alarms@2", ["a", 1], true],
    ["plain", "look", false],
    ["plain", "boom", false],
    ["alarms", "nonsense", false],
    ["small", ["a", 1], false],
    ["other", "x", false],
  ] as const)
    assert.equal(
      composite.needsMemory({ session: 1, number: 1 }, machine, encodeCbor(command)),
      expected,
      `${machine} ${String(command)}`,
    );
});

test("a machine that is audited often counts each change, also by transactions and moves, and is frozen alone", () => {
  const [group, target] = [2, 3].map((id) => new Group({ group: id, auditedOften: ["rooms"] }));
  const counts = (each: Group, change: () => unknown) => {
    const before = each.composite.auditedChanges;
    change();
    return each.composite.auditedChanges > before;
  };
  assert.equal(
    counts(group, () => group.send("notes", encodeCbor("x"))),
    false,
  );
  assert.ok(counts(group, () => group.call("a", "x")));
  const unaudited = new Group();
  assert.equal(
    counts(unaudited, () => unaudited.run(decide("t", [write("a", "x")]))),
    false,
  );
  group.run(reserve("t", [write("a", "x")]));
  assert.ok(counts(group, () => group.run(resolve("t"))));
  assert.ok(counts(target, () => assert.ok(counts(group, () => group.move(sliceOf("a"), target)))));
  assert.deepEqual(
    [group, new Group()].map(({ composite }) => restored(composite).auditedChanges),
    [1, 0],
  );
  const frozen = (all: boolean) => group.composite.freezeMachines(all).map(({ name }) => name);
  assert.deepEqual(
    [frozen(false), frozen(true)],
    [
      ["rooms", "@verdicts"],
      ["quorate.ranges", "notes", "rooms", "@verdicts", "session"],
    ],
  );
});

test("the targets of a batch are its machines, with a key only for commands of rooms", () => {
  const group = new Group({ machines: [rooms, alarms] });
  const commands = [
    ["rooms@1", ["a", "x"]],
    ["rooms", [7, "x"]],
    ["alarms", ["a", 1]],
    ["other", ["a", 1]],
  ];
  const batch = group.batchOf(...commands.map(([machine, command]) => [machine, encodeCbor(command)]), [
    "rooms",
    new Uint8Array(0),
  ]);
  assert.deepEqual(
    group.composite.findTargets(batch).map(({ machine, key }) => `${machine}:${key}`),
    ["rooms:a", "rooms:", "alarms:", "other:", "rooms:"],
  );
});

test("a fault names the room, if there is one", () => {
  const group = new Group({ machines: [keyed(fromReducer({ ...recorder, query: () => assert.fail("broken") }))] });
  group.call("a", "boom");
  assert.throws(() => group.seen("b"), /broken/);
  group.send("notes", encodeCbor("boom"));
  assert.deepEqual(
    group.faults.map((fault) => [fault.during, Object.hasOwn(fault, "key") && fault.key]),
    [
      ["apply", "a"],
      ["query", "b"],
      ["apply", false],
    ],
  );
});

test("a result of exactly the largest size is returned", () => {
  const resultOf = (length: number) => new Group({ limits: { resultBytesMax: 20 } }).call("a", "x".repeat(length));
  assert.deepEqual([resultOf(19), resultOf(20)], ["x".repeat(19), "TOO_LARGE"]);
});

test("a machine without queries or watches refuses them", () => {
  const { composite } = new Group({ machines: [changed(alarms, (machine) => (machine.query = undefined))] });
  assert.throws(() => composite.query("alarms", encodeCbor("a")), /answers no queries/);
  assert.throws(() => composite.watch("alarms", encodeCbor(null), () => undefined), /cannot be watched/);
  composite.watch("notes", encodeCbor(null), () => undefined).close();
});

test("a session may ask for no lifetime at all, but cannot open before the log has its sessions", () => {
  assert.equal(logOf().open(0), 1);
  const composite = compose([notes]);
  const opening = {
    request: { session: 0, number: 1 },
    releasedTo: 0,
    machine: SESSION_MACHINE,
    command: sessionCommands.encodeOpen({ ttlMs: 1 }),
  };
  assert.equal(
    repliesOf(composite, encodeBatch(0, [opening], [composite.activation("notes", 1)]))[0]!.error,
    "UNKNOWN_MACHINE",
  );
});

test("the input of an upgrade goes only to the last of several versions, and not to older logs", () => {
  const inputsOf = (session: number, input: Uint8Array) => {
    const inputs: unknown[] = [];
    const machine = changed({ ...alarms, version: 3, versionMin: 1, versionFor: () => 1 }, (each) => {
      each.upgradeInput = () => input;
      each.upgrade = ({ version }, given) => void inputs.push([version, given?.length]);
    });
    new Group({ machines: [machine], versions: { session, alarms: 1 } }).activate({ alarms: 3 });
    return inputs.join(" ");
  };
  assert.deepEqual(
    [inputsOf(3, Uint8Array.of(7)), inputsOf(2, Uint8Array.of(7)), inputsOf(3, new Uint8Array(0))],
    ["2, 3,1", "2, 3,", "2, 3,"],
  );
});

test("steps without a request change the digest too", () => {
  const digestAfter = (run: (group: Group) => unknown) => {
    const group = new Group();
    group.call("a", 5);
    run(group);
    return group.composite.digest;
  };
  const steps = [() => undefined, (group) => group.log.pass(5), (group) => group.failOver(1, { isLossy: false })];
  assert.equal(new Set(steps.map((run) => digestAfter(run))).size, 3);
  const group = new Group();
  const digests: number[] = [];
  const batch = group.batchOf(["rooms", encodeCbor(["a", 0])], ["rooms", encodeCbor(["a", "x"])]);
  group.composite.step(batch, (request, settlement) => {
    if (digests.length > 0) digests.push(digestReply(digestStep(digests[0], 3), request, settlement));
    else digests.push(group.composite.digest);
  });
  assert.equal(group.composite.digest, digests[1], "a timer has fired between the two commands");
});

test("a machine of an application may have the name or the methods of a built-in one", () => {
  const named = (name: string) => fromReducer({ ...recorder, name });
  const joining = changed(alarms, (machine) => Object.assign(machine, { join: () => assert.fail("it was joined") }));
  const log = new LogOfMachines(compose([named(RANGES_MACHINE), joining]));
  assert.equal(log.call(log.open(5000), 1, RANGES_MACHINE, encodeCbor("x")).error, "");
  assert.equal(log.call(0, 1, DATE_MACHINE, encodeCbor(null)).error, "BAD_COMMAND");
});
