import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { keyed, RANGES_ADDRESS, rangesCommands } from "@quorate/keyed";
import {
  CallFailure,
  describeCall,
  encodeBatch,
  fromReducer,
  type MachineCall,
  nameStep,
  sessionCommands,
} from "@quorate/machine";
import { decide, Group, overflow, recorder, rooms, write } from "../keyed-group.ts";
import { alarms, changed, imageBytes, restored } from "../log-of-machines.ts";

const call = (key: string, command: unknown) => ["rooms", encodeCbor([key, command])];
const show = ({ index, machine, during, key }) => `${index} ${machine} ${during} ${key}`.trim();

/** The timers and the ends of sessions of rooms whose names begin with "deep" exhaust the stack. */
const deepRooms = keyed(
  fromReducer({
    ...recorder,
    timer: {
      ...recorder.timer,
      fire: (state, _at, { key }) => (key.startsWith("deep") ? overflow() : recorder.timer.fire(state)),
    },
    sessionEnded: (state, _session, _at, { key }) =>
      key.startsWith("deep") ? overflow() : { ...state, seen: "<ended>" },
  }),
);

function failureOf(run: () => unknown): CallFailure {
  try {
    run();
  } catch (failure) {
    assert.ok(failure instanceof CallFailure, String(failure));
    return failure;
  }
  assert.fail("no call has failed");
}

/** Applies a batch and resumes after each failure. A replica that skips these calls at once must get the same. */
function resumeAndSkip(group: Group, batch: Uint8Array) {
  const skipping = restored(group.composite);
  const [replies, skippedReplies] = [[], []];
  const failed: MachineCall[] = [];
  const skipped = () => failed.map(({ index }) => index);
  let proceed = () => group.composite.step(batch, (_, settlement) => replies.push(settlement));
  for (;;) {
    try {
      proceed();
      break;
    } catch (failure) {
      failed.push(...[failure, ...failure.later].map((each) => each.call));
      assert.ok(failure.mayResume(skipped()));
      proceed = () => failure.resume(skipped());
    }
  }
  const faults = group.faults.splice(0);
  skipping.step(batch, (_, settlement) => skippedReplies.push(settlement), { slot: 1, skipped: skipped() });
  assert.deepEqual([replies, group.image(), faults], [skippedReplies, imageBytes(skipping.image()), group.faults]);
  return {
    errors: replies.map(({ error }) => error),
    failed: failed.map(({ during, key }) => `${during} ${key}`),
    faults,
  };
}

test("a tracer learns each call with its place, and when control has left the machines", () => {
  const trace: string[] = [];
  const group = new Group({
    tracer: { enter: (each) => trace.push(`${each.slot}:${show(each)}`), leave: () => trace.push("leave") },
  });
  trace.length = 0;
  group.composite.step(group.batchOf(call("a", "x")), () => undefined, { slot: 7, skipped: [] });
  assert.deepEqual(trace.splice(0), [
    "7:1 quorate.ranges dueMs",
    "7:2 notes dueMs",
    "7:3 rooms dueMs",
    "7:4 rooms checkCommand",
    "7:5 rooms dueMs",
    "7:6 rooms apply a",
    "leave",
  ]);
  group.seen("a");
  assert.deepEqual(trace, ["7:0 rooms query", "7:0 rooms query a", "leave"]);
});

test("a failure names its call, for people and for programs", () => {
  const group = new Group();
  const failure = failureOf(() =>
    group.composite.step(group.batchOf(call("a", "overflow")), () => undefined, { slot: 7, skipped: [] }),
  );
  assert.deepEqual(
    [failure.code, failure.detail, nameStep(failure.call)],
    ["OUT_OF_RESOURCES", { machine: "rooms", key: "a", session: 1, number: 1 }, "2:7:6"],
  );
  assert.equal(describeCall(failure.call), 'apply of machine "rooms" for key "a" (request 1 of session 1)');
  const plain = new CallFailure({ machine: "m", during: "upgrade", key: "", request: null }, "broken");
  assert.deepEqual(
    [plain.code, plain.detail, plain.message],
    ["UPGRADE_FAILED", { machine: "m" }, 'upgrade of machine "m" failed: broken'],
  );
});

test("rule 28: a replica that resumes after failed commands has the same state as one that skips them", () => {
  const group = new Group();
  const { errors, failed, faults } = resumeAndSkip(
    group,
    group.batchOf(call("a", "x"), call("b", "deep"), call("c", "overflow"), call("a", "y")),
  );
  assert.deepEqual(
    [errors, failed],
    [
      ["", "MACHINE_FAULT", "MACHINE_FAULT", ""],
      ["checkCommand b", "apply c"],
    ],
  );
  assert.deepEqual([group.seen("a"), group.revision], ["xy", 5]);
  assert.deepEqual(
    faults.map(({ key, request }) => [key, request]),
    [
      ["b", { session: 1, number: 2, group: 2 }],
      ["c", { session: 1, number: 3, group: 2 }],
    ],
  );
});

test("rule 28: one attempt finds all rooms whose timers fail, and the others have fired when it resumes", () => {
  const group = new Group({ machines: [deepRooms] });
  for (const key of ["deep 1", "deep 2", "e"]) group.call(key, 5);
  group.log.nowMs = 5;
  const { errors, failed } = resumeAndSkip(group, group.batchOf(call("e", "x"), call("e", "overflow")));
  assert.deepEqual(
    [errors, failed],
    [
      ["", "MACHINE_FAULT"],
      ["advance deep 1", "advance deep 2", "apply e"],
    ],
  );
  assert.equal(group.seen("e"), "<fired>x");
});

test("rule 28: a session that closes is answered once the failed end of it in a room was skipped", () => {
  const group = new Group({ machines: [deepRooms] });
  for (const key of ["deep", "e"]) group.call(key, "x");
  const { errors, failed } = resumeAndSkip(
    group,
    group.batchOf(["session", sessionCommands.encodeClose()], call("e", "x")),
  );
  assert.deepEqual([errors, failed, group.seen("e")], [["", "SESSION_ENDED"], ["sessionEnded deep"], "<ended>"]);
});

test("a step may resume only if exactly the failed ones of its tentative calls are skipped", () => {
  const group = new Group({ machines: [deepRooms] });
  for (const key of ["deep 1", "deep 2", "e"]) group.call(key, 5);
  const failure = failureOf(() => group.log.pass(5));
  const first = failure.call.index;
  for (const [offsets, expected] of [
    [[0, 1], true],
    [[-1, 0, 1, 3], true],
    [[0], false],
    [[0, 2], false],
    [[0, 1, 2], false],
  ])
    assert.equal(failure.mayResume(offsets.map((offset) => first + offset)), expected, offsets.join());
});

for (const [what, machines, run] of [
  [
    "the command of a machine that is no reducer",
    [changed(alarms, (machine) => (machine.apply = overflow))],
    (group) => group.send("alarms", encodeCbor(["a", 1])),
  ],
  [
    "a timer that fires before a command",
    [deepRooms],
    (group) => group.composite.step(group.batchOf(call("deep", 0), call("deep", "x")), () => undefined),
  ],
  [
    "the end of a session in a machine without keys",
    [changed(alarms, (machine) => (machine.sessionEnded = overflow))],
    (group) => group.log.close(1, 1),
  ],
  [
    "a due time",
    [changed(alarms, (machine, log) => (machine.dueMs = () => (log.position.logTimeMs > 0 ? overflow() : 9)))],
    (group) => group.log.pass(1),
  ],
] as const) {
  test(`rule 28: a replica cannot resume after ${what} has exhausted the stack`, () => {
    const group = new Group({ machines });
    const failure = failureOf(() => run(group));
    assert.deepEqual(
      [failure.code, failure.resume, failure.mayResume([failure.call.index])],
      ["OUT_OF_RESOURCES", null, false],
    );
  });
}

test("rule 28: a reducer whose result exhausts the stack is as if its command had been skipped", () => {
  const result = { ...rooms.codecs.result, encode: (value) => (value === "x" ? overflow() : encodeCbor(value)) };
  const group = new Group({ machines: [{ ...rooms, codecs: { ...rooms.codecs, result } }] });
  assert.deepEqual(resumeAndSkip(group, group.batchOf(call("a", "x"))).errors, ["MACHINE_FAULT"]);
  assert.equal(group.isStored("a"), false);
});

test("a skipped look at a due time counts as a fault, and nothing is due in that step", () => {
  const group = new Group();
  group.call("a", 0);
  group.composite.step(group.batchOf(), () => undefined, { slot: 1, skipped: [3] });
  assert.deepEqual(
    [group.seen("a"), group.faults.map(({ machine, during }) => `${machine} ${during}`)],
    ["", ["rooms dueMs"]],
  );
});

test("a skipped upgrade leaves the older version in force", () => {
  const group = new Group({
    machines: [keyed(fromReducer({ ...recorder, version: 2, versionMin: 1, versionFor: () => 1 }))],
    versions: { session: 3, rooms: 1 },
  });
  group.composite.step(encodeBatch(0, [], [group.composite.activation("rooms", 2)]), () => undefined, {
    slot: 1,
    skipped: [1],
  });
  assert.deepEqual([group.composite.versions.get("rooms"), group.faults.map(({ during }) => during)], [1, ["upgrade"]]);
});

test("rule 28: a command that fails after a transaction is settled as a command", () => {
  const group = new Group();
  const transaction = (command: string) => [RANGES_ADDRESS, rangesCommands.encode(decide("t", [write("a", command)]))];
  const batch = group.batchOf(transaction("x"), call("b", "overflow"), transaction("overflow"), call("b", "overflow"));
  assert.deepEqual(resumeAndSkip(group, batch).errors, ["", "MACHINE_FAULT", "REFUSED", "MACHINE_FAULT"]);
});

test("rule 28: a skipped command takes one revision, whichever of its calls failed", () => {
  for (const command of ["deep", "overflow"]) {
    const group = new Group();
    resumeAndSkip(group, group.batchOf(call("a", command)));
    assert.equal(group.revision, 2);
  }
});

test("rule 28: a step that resumes also skips the later calls that the replicas have agreed on", () => {
  const group = new Group();
  const errors: string[] = [];
  const batch = group.batchOf(call("a", "overflow"), call("b", "x"));
  const failure = failureOf(() => group.composite.step(batch, (_, { error }) => errors.push(error)));
  failure.resume([failure.call.index, failure.call.index + 1]);
  assert.deepEqual([errors, group.isStored("b")], [["MACHINE_FAULT", "MACHINE_FAULT"], false]);
});

test("rule 28: a result that exhausts the stack stops a machine without undo, and names the failed call", () => {
  const group = new Group({ machines: [{ ...alarms, codecs: { ...alarms.codecs, result: { encode: overflow } } }] });
  const { code, call: failed, resume } = failureOf(() => group.send("alarms", encodeCbor(["a", 1])));
  assert.deepEqual([code, failed.during, resume], ["OUT_OF_RESOURCES", "apply", null]);
});

test("a result that cannot be encoded is a fault, and its command is taken back once", () => {
  let undos = 0;
  const counting = changed(
    rooms,
    (machine) =>
      (machine.undo = () => {
        undos++;
      }),
  );
  const group = new Group({
    machines: [{ ...counting, codecs: { ...rooms.codecs, result: { encode: () => assert.fail("broken") } } }],
  });
  assert.deepEqual([group.call("a", "x"), undos], ["MACHINE_FAULT", 1]);
});

test("a machine without timers takes no call for them, so that all releases number the calls alike", () => {
  const trace: string[] = [];
  const tracer = { enter: ({ machine, during }) => machine === "alarms" && trace.push(during), leave() {} };
  const withTimers = (dueMs) => {
    trace.length = 0;
    const machine = changed(alarms, (each) => (each.dueMs = dueMs));
    new Group({ machines: [machine], tracer }).send("alarms", encodeCbor(["a", 1]));
    return trace.slice(-3).join(" ");
  };
  assert.deepEqual(
    [withTimers(undefined), withTimers(() => Infinity)],
    ["checkCommand apply", "dueMs checkCommand apply"],
  );
});
