import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, encodeTuple } from "@quorate/base";
import {
  compose,
  encodeBatch,
  fromReducer,
  readWholeImage,
  recordImage,
  SESSION_LIMITS,
  sessionCommands,
  sessionResults,
} from "@quorate/machine";
import { overflow } from "../../keyed-group.ts";
import { alarms, notes, repliesOf, restored } from "../../log-of-machines.ts";

const echo = fromReducer({
  name: "echo",
  version: 1,
  initial: "",
  apply: (_state, command: string) => (command === "overflow" ? overflow() : [command, command]),
  sessionEnded(state) {
    if (state === "fail at the end") throw new Error(state);
    return state === "overflow at the end" ? overflow() : state;
  },
});

/** A log that activates nothing, as the first release wrote it. */
function createOldLog(limits = {}) {
  const faults = [];
  const onFault = ({ machine, during }) => faults.push(`${machine} ${during}`);
  const log = {
    composite: compose([notes, alarms, echo], { limits, onFault }),
    faults,
    nowMs: 0,
    send: (session: number, number: number, machine: string, command: Uint8Array, releasedTo = 0) =>
      repliesOf(
        log.composite,
        encodeBatch(log.nowMs, [{ request: { session, number }, releasedTo, machine, command }]),
      )[0],
    open: (nonce: number, ttlMs = 1_000) => log.send(0, nonce, "session", sessionCommands.encodeOpen({ ttlMs })),
    echo: (session: number, number: number, text = "", releasedTo = 0) =>
      log.send(session, number, "echo", encodeCbor(text), releasedTo),
    passTo(nowMs: number) {
      repliesOf(log.composite, encodeBatch((log.nowMs = nowMs), []));
      return log.composite.revision;
    },
    handOver(...names: string[]) {
      const activations = [["session", 3], ...names.map((name) => [name, name === "alarms" ? 2 : 1])];
      repliesOf(
        log.composite,
        encodeBatch(
          log.nowMs,
          [],
          activations.map(([name, version]) => log.composite.activation(name, version, 3)),
        ),
      );
      return [...log.composite.versions.keys()].join(" ");
    },
    ask: (machine: string, query = null) => decodeCbor(log.composite.query(machine, encodeCbor(query))),
  };
  return log;
}

test("an opening is applied once, gets a lifetime within the limits, and needs room", () => {
  const log = createOldLog({ sessionsMax: 2 });
  const opened = (nonce: number, ttlMs: number) => sessionResults.decodeOpened(log.open(nonce, ttlMs).bytes);
  assert.deepEqual(
    [opened(1, 0), opened(2, 1e9), opened(1, 500)],
    [
      { session: 1, ttlMs: 100 },
      { session: 2, ttlMs: 86_400_000 },
      { session: 1, ttlMs: 100 },
    ],
  );
  assert.equal(log.open(3).error, "OVERLOADED");
  assert.deepEqual([log.open(0).error, log.echo(0, 4).error], ["BAD_COMMAND", "BAD_COMMAND"]);
});

test("a request is applied once, until its result is released or its session ends", () => {
  const log = createOldLog();
  log.open(1);
  const first = log.echo(1, 1, "a");
  assert.deepEqual([log.echo(1, 1, "b"), decodeCbor(first.bytes)], [first, "a"]);
  assert.deepEqual([log.echo(1, 1, "a", 1).error, log.echo(7, 1).error], ["RELEASED", "SESSION_ENDED"]);
  assert.equal(log.send(1, 2, "session", sessionCommands.encodeClose()).error, "");
  assert.equal(log.echo(1, 3).error, "SESSION_ENDED");
  log.handOver("notes");
  assert.deepEqual(log.ask("notes").ended, [1]);
});

test("a clock step takes a revision at the very time at which an alarm or a session is due", () => {
  const log = createOldLog();
  log.open(1);
  log.send(1, 1, "alarms", encodeCbor(["wake", 500]));
  assert.deepEqual(
    [499, 500, 999, 1_000].map((nowMs) => log.passTo(nowMs)),
    [2, 3, 3, 4],
  );
  log.handOver("notes");
  assert.deepEqual([log.ask("alarms", "wake"), log.ask("notes").ended], [true, [1]]);
});

test("a command that throws or cannot be decoded takes a revision, and a lack of stack stops the log", () => {
  const log = createOldLog();
  log.open(1);
  const settlements = ["boom", 7].map((command, index) => log.send(1, index + 1, "notes", encodeCbor(command)));
  assert.deepEqual(
    settlements.map(({ error, revision }) => [error, revision]),
    [
      ["MACHINE_FAULT", 2],
      ["MACHINE_FAULT", 3],
    ],
  );
  log.echo(1, 3, "fail at the end");
  log.passTo(1_000);
  assert.deepEqual(log.faults, ["notes apply", "notes apply", "echo sessionEnded"]);
  const session = log.open(2).revision;
  assert.throws(() => log.echo(session, 1, "overflow"), RangeError);
  log.echo(session, 2, "overflow at the end");
  assert.throws(() => log.passTo(2_000), RangeError);
});

test("a command for a machine that the program lacks stops the log", () => {
  const log = createOldLog();
  log.open(1);
  assert.throws(() => log.send(1, 1, "other", encodeCbor(1)), { code: "UNKNOWN_MACHINE" });
});

// Each result counts 65 bytes, and each refusal 64.
for (const [limits, sessions, errors] of [
  [{ resultsMax: 2 }, [1, 1, 1], ",,OVERLOADED"],
  [{ unreleasedBytesMax: 130 }, [1, 1, 1], ",,OVERLOADED"],
  [{ unreleasedBytesTotalMax: 130 }, [1, 1, 1, 2], ",,OVERLOADED,"],
  [{ unreleasedBytesTotalMax: 130 }, [1, 2, 1, 1], ",,,OVERLOADED"],
  [{ unreleasedBytesTotalMax: 200 }, [1, 1, 1], ",,"],
  [{ resultsMax: 1, settlementsMax: 2 }, [1, 1, 1, 1], ",OVERLOADED,SESSION_ENDED,SESSION_ENDED"],
] as const) {
  test(`with ${JSON.stringify(limits)}, commands of the sessions ${sessions.join()} get their old results`, () => {
    const log = createOldLog(limits);
    for (const nonce of [1, 2]) log.open(nonce);
    assert.equal(sessions.map((session, index) => log.echo(session, index + 1).error).join(), errors);
  });
}

test("the hand-over keeps the machines that had commands or are activated, and their states", () => {
  const log = createOldLog();
  log.open(1);
  log.echo(1, 1, "kept");
  assert.deepEqual(log.composite.freezeMachines(true), []);
  assert.deepEqual([log.handOver("notes"), log.ask("echo")], ["session notes echo", "kept"]);
});

test("a checkpoint before the hand-over proves all its machines, and the old rules go on after it", () => {
  const log = createOldLog();
  log.open(1);
  log.echo(1, 1, "kept");
  log.composite = restored(log.composite);
  assert.equal(log.echo(1, 1).revision, 2);
  assert.deepEqual(
    [log.handOver(), log.ask("echo"), log.composite.digest > 0],
    ["session notes alarms echo", "kept", true],
  );
});

test("a snapshot of the first release opens, unless the program lacks its machine or version", () => {
  const { resultBytesMax: _unknownThen, ...limits } = SESSION_LIMITS;
  const restore = (name: string, version: number) => {
    const head = encodeTuple([1, 5, 0, 99, Object.values(limits), 0, [[name, version]]]);
    const log = createOldLog();
    log.composite = restored(
      log.composite,
      readWholeImage(recordImage([head, encodeCbor("old"), new Uint8Array(0)].values())),
    );
    return log;
  };
  const log = restore("echo", 1);
  assert.deepEqual(
    [log.composite.revision, log.composite.digest, log.handOver(), log.ask("echo")],
    [5, 0, "session echo", "old"],
  );
  assert.throws(() => restore("echo", 2), { code: "LOG_NEWER" });
  assert.throws(() => restore("other", 1), { code: "UNKNOWN_MACHINE" });
});

test("an old log has neither the built-in machines nor those that must not be added", () => {
  const log = createOldLog();
  log.composite = compose([echo, notes, { ...echo, name: "quorate.echo" }], { onlyIfPresent: ["notes"] });
  log.open(1);
  log.composite = restored(log.composite);
  assert.equal(log.handOver(), "session echo");
  assert.deepEqual([...restored(log.composite).versions.keys()], ["session", "echo"]);
});
