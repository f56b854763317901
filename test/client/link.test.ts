import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS, Link } from "@quorate/client";
import { endpointOf, NO_BYTES, ScriptedNodes } from "./scripted-nodes.ts";

const { pingMs, silenceMs, hedgeMs, overdueMs, unusedMs, redialMsMin, redialMsMax, queuedBytesMax } = CLIENT_LIMITS;

function setUp() {
  const nodes = new ScriptedNodes();
  const { clock, dial } = nodes;
  clock.freeze(100_000);
  const told: string[] = [];
  const names = ["opened", "endpointsReported", "leadersReported", "ponged", "requestSent", "closed"];
  const callbacks = Object.fromEntries(names.map((name) => [name, () => told.push(name)]));
  const options = { endpoint: endpointOf(1), node: 0, index: 0, dial, clock, seed: 1, limits: CLIENT_LIMITS };
  const link = new Link({ ...options, ...callbacks });
  const open = (afterMs = 0) => {
    link.dial();
    clock.freeze(afterMs);
    return nodes.at(1).open();
  };
  const ask = (traits = {}) => {
    const got: string[] = [];
    const handler = { received: ({ kind }) => got.push(kind), lost: () => got.push("lost"), ...traits };
    return { id: link.ask((id) => ({ kind: "status", id }), handler), got };
  };
  const check = (afterMs = 0): void => {
    clock.freeze(afterMs);
    link.checkSilence(clock.nowMs());
  };
  /** Checks every 500 ms, and returns after how long the link is closed. */
  const survivalMs = (beforeCheck = (): unknown => undefined): number => {
    const startMs = clock.nowMs();
    for (check(); link.isOpen && clock.nowMs() - startMs < 20_000; check(500)) beforeCheck();
    return clock.nowMs() - startMs;
  };
  return { nodes, clock, link, told, open, ask, check, survivalMs, pauseMs: () => link.dialFromMs - clock.nowMs() };
}

test("a link dials once, and learns its node from the hello", () => {
  const { nodes, clock, link, told } = setUp();
  link.dial();
  link.dial();
  clock.freeze(99);
  assert.deepEqual([link.isDialledWithin(100), link.isDialledWithin(99), link.canBeDialled], [true, false, false]);
  assert.deepEqual([link.state, link.isUsable], ["dialling", false]);
  nodes.at(1).open();
  link.dial();
  assert.deepEqual([nodes.dialled, link.node, link.isUsable, told], [[1], 1, true, ["opened"]]);
  assert.deepEqual([link.isDialledWithin(100), link.openedMs], [false, clock.nowMs()]);
});

test("a new connection inherits nothing from the last one", () => {
  const { link, open, ask, check } = setUp();
  const first = open().tell({ kind: "cluster", clusterId: 5 }).tell({ kind: "timeline", clusterId: 5, number: 1 });
  first.report();
  ask();
  link.suspect();
  first.end("DENIED", "no token");
  assert.deepEqual([link.leaders, link.why, link.clientRefusal], [null, "no token", "DENIED"]);
  const second = open();
  assert.deepEqual([link.timeline, link.clusterId, link.why, link.clientRefusal], [null, null, "", ""]);
  assert.deepEqual([link.isBusy, link.leaderlessSinceMs], [false, Infinity]);
  check(hedgeMs);
  second.reply(ask());
  assert.deepEqual([link.isOpen, link.isBusy, link.requireIntroduction()], [true, false, false]);
});

for (const end of ["close", "fail", "leave"]) {
  test(`after ${end}, late events of the connection are ignored`, () => {
    const { link, told, open, ask } = setUp();
    const connection = open().report({ 1: 1 });
    const request = ask();
    link[end]("why");
    assert.deepEqual([connection.isClosed, request.got], [true, end === "close" ? [] : ["lost"]]);
    told.length = 0;
    connection.open().report({ 1: 1 }).end();
    assert.deepEqual([link.state, link.leaders, told], ["idle", null, []]);
    open();
    assert.equal(link.isBusy, false);
  });
}

test("each frame reaches only the callback that it is for", () => {
  const { link, told, open } = setUp();
  const connection = open();
  for (const [frame, callbacks] of [
    [{ kind: "pong", id: 1 }, ["ponged"]],
    [{ kind: "endpoints", endpoints: [] }, ["endpointsReported"]],
    [{ kind: "leaders", leaders: [{ group: 2, node: 3 }] }, ["leadersReported"]],
    [{ kind: "cluster", clusterId: 8 }, []],
    [{ kind: "reply", id: 77 }, []],
  ]) {
    told.length = 0;
    connection.tell(frame);
    assert.deepEqual(told, callbacks);
  }
  assert.deepEqual([link.clusterId, link.leaders], [8, new Map([[2, 3]])]);
});

test("a request gets one answer, a watch all its events, and a cancelled request nothing", () => {
  const { link, open, ask } = setUp();
  const connection = open();
  const [request, watch, cancelled] = [ask(), ask({ isWatch: true }), ask()];
  for (const id of [cancelled.id, cancelled.id, 99]) link.cancel(id);
  for (let times = 0; times < 2; times++) {
    for (const each of [request, cancelled]) connection.reply(each);
    connection.tell({ kind: "event", id: watch.id, revision: 1, bytes: NO_BYTES });
  }
  assert.deepEqual([request.got, watch.got, cancelled.got], [["reply"], ["event", "event"], []]);
  assert.deepEqual(connection.sent("cancel"), [{ kind: "cancel", id: cancelled.id }]);
});

test("silence counts from the first unanswered request, or from the last frame after it", () => {
  const { clock, link, told, open, ask } = setUp();
  const connection = open();
  const watch = ask({ isWatch: true });
  connection.report();
  assert.deepEqual([link.isBusy, link.silentFromMs], [true, Infinity]);
  link.cancel(watch.id);
  told.length = 0;
  const first = ask();
  clock.freeze(10);
  const second = ask();
  assert.deepEqual([link.silentFromMs, told], [clock.nowMs() - 10 + pingMs, ["requestSent"]]);
  connection.reply(first);
  assert.equal(link.silentFromMs, clock.nowMs() + pingMs);
  link.cancel(second.id);
  assert.equal(link.isBusy, true, "giving up does not show that the node lives");
  connection.report();
  assert.deepEqual([link.isBusy, link.silentFromMs], [false, Infinity]);
});

for (const frame of [
  { kind: "pong", id: 1 },
  { kind: "leaders", leaders: [] },
]) {
  test(`a node that has named no cluster before its first ${frame.kind} frame will name none`, () => {
    const { link, open } = setUp();
    const connection = open().tell({ kind: "endpoints", endpoints: [] });
    assert.deepEqual([link.requireIntroduction(), link.requireIntroduction()], [false, false]);
    assert.deepEqual([connection.sent("ping").length, link.isBusy], [1, true]);
    connection.tell(frame);
    assert.equal(link.requireIntroduction(), true);
  });
}

test("a node is leaderless from its first empty report until it names a leader", () => {
  const { clock, link, open } = setUp();
  const connection = open().report();
  clock.freeze(5);
  connection.report();
  assert.equal(link.leaderlessSinceMs, clock.nowMs() - 5);
  connection.report({ 1: 2 });
  assert.equal(link.leaderlessSinceMs, Infinity);
});

test("a link is full at its limit of queued bytes, and while another request waits for it", () => {
  const { link, open } = setUp();
  const connection = open();
  for (const [queuedBytes, isAwaited, isFull] of [
    [queuedBytesMax - 1, false, false],
    [queuedBytesMax, false, true],
    [0, true, true],
  ]) {
    connection.queuedBytes = queuedBytes;
    link.isAwaited = isAwaited;
    assert.equal(link.isFull, isFull);
  }
});

test("a connection that has worked is dialled again at once, all others after a pause", () => {
  for (const [what, openMs, prepare, pauses] of [
    ["worked", pingMs, (connection) => connection.end(), false],
    ["ended early", pingMs - 1, (connection) => connection.end(), true],
    ["knew no leader", pingMs, (connection) => connection.report().end(), true],
    ["was left", pingMs, (_connection, link) => link.leave("old"), true],
  ]) {
    const { clock, link, open, pauseMs } = setUp();
    const connection = open();
    clock.freeze(openMs);
    prepare(connection, link);
    assert.deepEqual([pauseMs() > 0, link.canBeDialled, link.refusesClient], [pauses, !pauses, false], what);
  }
});

test("the pause between dials grows with each failure, until a connection works", () => {
  const { nodes, clock, link, open, pauseMs } = setUp();
  const fail = (): number => {
    link.dial();
    nodes.at(1).end();
    return pauseMs();
  };
  const pausesMs = [fail(), fail(), fail(), fail()];
  assert.ok(pausesMs[0]! > 0 && pausesMs[0]! <= redialMsMin && pausesMs[3]! >= 4 * redialMsMin, String(pausesMs));
  const connection = open();
  clock.freeze(pingMs);
  connection.end();
  assert.ok(fail() <= redialMsMin);
});

test("a node that refuses the client is dialled again only after the longest pause", () => {
  const { nodes, clock, link, pauseMs } = setUp();
  link.dial();
  nodes.at(1).end("DENIED");
  link.dialIfDue();
  assert.deepEqual([pauseMs() > redialMsMax, link.refusesClient, nodes.dialled], [true, true, [1]]);
  clock.freeze(2 * redialMsMax);
  assert.equal(link.refusesClient, false);
  link.dialIfDue();
  assert.deepEqual([link.refusesClient, nodes.dialled], [false, [1, 1]]);
});

test("a connection with a due reply is pinged after pingMs of silence, and closed after silenceMs", () => {
  const { link, open, ask, check, survivalMs } = setUp();
  const connection = open();
  check(silenceMs - 1);
  const request = ask();
  check();
  check(pingMs - 1);
  assert.deepEqual([connection.sent("ping").length, link.isSilent], [0, false]);
  check(1);
  assert.deepEqual([connection.sent("ping").length, link.isSilent], [1, true]);
  assert.deepEqual([survivalMs(), request.got], [silenceMs - pingMs, ["lost"]]);
});

test("an idle connection is pinged after silenceMs, and closed if it stays silent", () => {
  const { link, open, check, survivalMs } = setUp();
  const connection = open();
  check(silenceMs - 1);
  assert.equal(connection.sent("ping").length, 0);
  check(1);
  assert.equal(connection.sent("ping").length, 1);
  assert.equal(survivalMs(), silenceMs - pingMs);
  const { dialFromMs } = link;
  check(10 * silenceMs);
  assert.equal(link.dialFromMs, dialFromMs);
});

test("frames of the node keep a connection open, further requests do not", () => {
  for (const [hearsNode, expectedMs] of [
    [true, 20_000],
    [false, silenceMs],
  ]) {
    const { open, ask, survivalMs } = setUp();
    const connection = open();
    ask();
    assert.equal(
      survivalMs(() => (hearsNode ? connection.report() : ask())),
      expectedMs,
    );
  }
});

test("a pause of the client counts as one interval of silence at most", () => {
  const { open, ask, check, survivalMs } = setUp();
  open();
  ask();
  check();
  check(60_000);
  assert.equal(survivalMs(), silenceMs - pingMs);
});

test("while bytes wait, silence may last twice as long, unless the platform reports its progress", () => {
  for (const [what, requests, queued, expectedMs] of [
    ["no progress", 1, [100, 100], 2 * silenceMs],
    ["a part of the only request was sent", 1, [100, 50], silenceMs],
    ["one of two requests was sent", 2, [100, 50], 2 * silenceMs],
    ["an earlier message was sent as a whole", 1, [100, 0, 100], 2 * silenceMs],
    ["everything was sent", 1, [100, 0], silenceMs],
  ]) {
    const { open, ask, check, survivalMs } = setUp();
    const connection = open();
    for (let count = 0; count < requests; count++) ask();
    for (connection.queuedBytes of queued) check();
    assert.equal(survivalMs(), expectedMs, what);
  }
});

test("a connection whose queue shrinks is not silent, and the next connection is judged by its own queue", () => {
  const { link, open, ask, survivalMs } = setUp();
  const first = open();
  ask();
  first.queuedBytes = 1000;
  assert.equal(
    survivalMs(() => (first.queuedBytes -= 1)),
    20_000,
  );
  link.close();
  open().queuedBytes = 10;
  ask();
  assert.equal(survivalMs(), 2 * silenceMs);
});

test("a suspected node is pinged once, and left unless it sends something within hedgeMs", () => {
  for (const answers of [false, true]) {
    const { link, open, ask, check } = setUp();
    const connection = open();
    ask();
    link.suspect();
    check(hedgeMs - 1);
    link.suspect();
    assert.deepEqual([link.isOpen, connection.sent("ping").length], [true, 1]);
    if (answers) connection.report();
    check(1);
    assert.equal(link.isOpen, answers);
  }
});

test("a link that is idle or closed cannot be suspected", () => {
  const { clock, link, open, ask, check } = setUp();
  const connection = open();
  const request = ask();
  link.suspect();
  connection.reply(request);
  link.suspect();
  link.restartSuspicion(clock.nowMs());
  check(hedgeMs);
  assert.ok(link.isOpen);
  ask();
  link.fail("broken");
  link.suspect();
  assert.equal(link.suspectedAtMs, Infinity);
});

test("a busy client gives a suspected node more time, until it has looked at the socket after the limit", () => {
  const { clock, link, open, ask, check } = setUp();
  open();
  ask();
  link.suspect();
  const states = [hedgeMs - 1, 1, hedgeMs].map((busyMs) => {
    clock.freeze(busyMs);
    link.restartSuspicion(clock.nowMs());
    check();
    return link.state;
  });
  assert.deepEqual(states, ["open", "open", "idle"]);
});

test("a late reply causes a ping, and a late pong makes the link overdue, each after overdueMs and a round trip", () => {
  const { clock, link, open, ask } = setUp();
  const connection = open(40);
  assert.equal(link.overdueCheckMs, Infinity);
  ask();
  const steps = [overdueMs + 19, 1, overdueMs + 19, 1].map((ms) => {
    clock.freeze(ms);
    link.checkOverdue(clock.nowMs());
    return `${connection.sent("ping").length} ${link.isOverdue}`;
  });
  assert.deepEqual(steps, ["0 false", "1 false", "1 false", "1 true"]);
  link.bypass();
  clock.freeze(5);
  connection.report();
  assert.deepEqual([link.isOverdue, link.isUsable], [false, true]);
  assert.equal(link.overdueCheckMs, clock.nowMs() + overdueMs + 20);
});

test("a bypassed link gives up the requests that can move on, and its next connection is usable", () => {
  const { link, open, ask } = setUp();
  const connection = open();
  const requests = [ask({ movesOn: () => true }), ask({ movesOn: () => false }), ask()];
  link.bypass();
  assert.deepEqual(
    requests.map(({ got }) => got),
    [["lost"], [], []],
  );
  assert.deepEqual([link.isUsable, link.isOpen, connection.sent("cancel").length], [false, true, 1]);
  connection.end();
  assert.equal(link.overdueCheckMs, Infinity);
  open();
  assert.ok(link.isUsable);
});

test("a link that was kept for an irreplaceable answer is usable again on its next connection", () => {
  const { link, open, ask } = setUp();
  const connection = open();
  ask({ isIrreplaceable: () => true });
  link.leave("old");
  assert.deepEqual([link.isOpen, link.isUsable], [true, false]);
  connection.end();
  open();
  assert.deepEqual([link.isLeft, link.isUsable], [false, true]);
});

test("a connection is closed unusedMs after it was opened or last found busy", () => {
  for (const busyMs of [0, 2 * unusedMs]) {
    const { clock, link, open, ask } = setUp();
    const connection = open();
    const stateAfter = (ms: number): string => {
      clock.freeze(ms);
      link.closeIfUnused(clock.nowMs());
      return link.state;
    };
    if (busyMs > 0) {
      const request = ask();
      assert.equal(stateAfter(busyMs), "open");
      connection.reply(request);
    }
    assert.deepEqual([stateAfter(unusedMs - 1), stateAfter(1)], ["open", "idle"]);
    link.dial();
    assert.equal(stateAfter(1), "dialling");
  }
});

test("an idle link gets a ping before it counts as dead, even if a check comes just before the ping is due", () => {
  const { link, open, check } = setUp();
  open();
  check();
  check(silenceMs - 1);
  check(silenceMs);
  assert.equal(link.isOpen, true);
  check(silenceMs);
  assert.equal(link.isOpen, false);
});
