import assert from "node:assert/strict";
import { test } from "node:test";
import { CallRoom } from "../../../packages/machine/src/reducer/room.ts";
import { findUnreadiness } from "../../../packages/machine/src/contract/refuse.ts";

const SERVICES = { outbox: {}, date: { nowMs: 7 } };
const roomOf = (needs = { effects: true }, log = SERVICES) =>
  new CallRoom({ name: "m", ...needs }, log).begin("from", true);
const long = (length: number) => "x".repeat(length);
const isNotReady = (error: unknown) => findUnreadiness(error) !== null;

for (const [method, message, good, bad] of [
  [
    "send",
    /target must be/,
    [[long(48), "k"]],
    [
      [long(49), "k"],
      ["", "k"],
      ["m@2", "k"],
      [{ name: "plain" }, "k"],
      [undefined, "k"],
    ],
  ],
  [
    "send",
    /key must be/,
    [
      ["m", "k"],
      ["m", long(512)],
    ],
    [
      ["m", ""],
      ["m", long(513)],
      ["m", 7],
    ],
  ],
  ["send", /32768 are allowed/, [["m", "k", long(32_762)]], [["m", "k", long(32_763)]]],
  [
    "addJob",
    /queue must have/,
    [[long(128), 1]],
    [
      [long(129), 1],
      ["", 1],
      ["a/b", 1],
      [7, 1],
    ],
  ],
  ["addJob", /data must be/, [["q", null]], [["q", undefined]]],
  [
    "addJob",
    /(only option is|known are) dueDateMs/,
    [
      ["q", 1, {}],
      ["q", 1, { dueDateMs: 0 }],
    ],
    [
      ["q", 1, { delayMs: 1 }],
      ["q", 1, { dueDateMs: -1 }],
      ["q", 1, { dueDateMs: 0.5 }],
    ],
  ],
] as const) {
  test(`room.${method} checks its arguments: ${message.source}`, () => {
    for (const values of good) roomOf()[method](...values);
    for (const values of bad) assert.throws(() => roomOf()[method](...values), message);
  });
}

test("a job with a Set is refused from log version 6 on, so that older entries replay as they were", () => {
  const add = (logVersion) => roomOf(undefined, { ...SERVICES, logVersion }).addJob("q", { to: new Set() });
  add(5);
  assert.throws(() => add(6), /job\["to"\] is an instance of Set/);
});

test("only log version 6 refuses a job that loses no data, and in the words that its results have", () => {
  class Mail {
    to = "ann";
  }
  const add = (logVersion, job) => roomOf(undefined, { ...SERVICES, logVersion }).addJob("q", job);
  const cases = [
    { job: new Mail(), was: "job is an instance of Mail" },
    { job: { file: Buffer.from("a") }, was: 'job["file"] is an instance of Buffer' },
    { job: [undefined], was: 'job["0"] is undefined' },
    { job: { format() {} }, was: 'job["format"] is a function' },
  ];
  for (const { job, was } of cases) {
    for (const logVersion of [5, 7]) add(logVersion, job);
    const message = `room.addJob: ${was}, which JSON cannot keep. Use plain objects, arrays, strings and finite numbers.`;
    assert.throws(() => add(6, job), { message });
  }
  assert.throws(() => add(7, new Set()), /job is an instance of Set/);
});

test("one call may have 1,000 effects", () => {
  const room = roomOf();
  for (let count = 0; count < 1_000; count++) room.addJob("q", 1);
  assert.throws(() => room.addJob("q", 1), /at most 1000 effects/);
});

test("effects need the field of the reducer, a call that may change the state, and a log that has them", () => {
  const ended = roomOf();
  ended.end();
  for (const room of [ended, roomOf().begin("query", false)])
    assert.throws(() => room.send("m", "k", 1), /works only during/);
  assert.throws(() => roomOf({}).send("m", "k", 1), /add "effects: true"/);
  assert.throws(() => roomOf(undefined, {}).send("m", "k", 1), isNotReady);
});

test("the date needs the field of the reducer or a date timer, and a log that knows it", () => {
  assert.deepEqual([roomOf({ dates: true }).dateMs, roomOf({ timer: { dueDateMs() {} } }).dateMs], [7, 7]);
  assert.throws(() => roomOf({ timer: {} }).dateMs, /add "dates: true"/);
  assert.throws(() => roomOf({ dates: true }, { date: { nowMs: null } }).dateMs, isNotReady);
});

test("room.append waits for version 11 of the log, and refuses surplus arguments", () => {
  assert.throws(() => roomOf(undefined, { ...SERVICES, logVersion: 10 }).append("feed", 1), isNotReady);
  assert.throws(() => roomOf().append("feed", 1, { idempotencyKey: "a" }), /room\.append/);
  assert.throws(() => roomOf({}).append("feed", 1), /add "effects: true"/);
});
