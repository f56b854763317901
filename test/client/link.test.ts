import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS, Link } from "@quorate/client";
import { endpointOf, ScriptedNodes } from "./scripted-nodes.ts";

const { pingMs, silenceMs, hedgeMs, unusedMs } = CLIENT_LIMITS;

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
  return { nodes, clock, link, told, open, ask, check, survivalMs };
}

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
