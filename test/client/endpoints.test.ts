import assert from "node:assert/strict";
import { test } from "node:test";
import { findLeader } from "../../packages/client/src/groups/group-clients.ts";
import { CLIENT_LIMITS } from "@quorate/client";
import { scriptedEndpoints } from "./scripted-endpoints.ts";
import { endpointOf } from "./scripted-nodes.ts";

const { hedgeMs, pingMs, overdueMs, redialMsMax } = CLIENT_LIMITS;
/** Keeps `OverdueLinks` from dialling and pinging. */
const NEVER_OVERDUE = { limits: { ...CLIENT_LIMITS, overdueMs: 1e9 } };

/** Reports at which `fake://` address each node serves. */
function reportAddresses(connection, addresses: Record<number, number>): void {
  const endpoints = Object.entries(addresses).map(([node, at]) => ({ node: Number(node), endpoint: endpointOf(at) }));
  connection.tell({ kind: "endpoints", endpoints });
}

const listLinks = ({ links }) => links.map(({ node, endpoint }) => `${node}@${endpoint.slice(7)}`).join(" ");

test("reported addresses add links, and replace only those that are neither configured nor in use", () => {
  const { endpoints, link, open } = scriptedEndpoints([1, 2]);
  const connection = open(1);
  reportAddresses(connection, { 1: 1, 3: 3, 4: 4, 5: 5, 6: 6 });
  assert.equal(listLinks(endpoints), "1@1 2@2 3@3 4@4 5@5 6@6");
  link(4).dial();
  endpoints.current = link(5);
  reportAddresses(connection, { 1: 1, 3: 13, 7: 6 });
  assert.equal(listLinks(endpoints), "1@1 2@2 4@4 5@5 7@6 3@13");
});

test("a connected node keeps its id, and gets no second link under its other address", () => {
  const { endpoints, open } = scriptedEndpoints([1]);
  reportAddresses(open(1), { 1: 11, 2: 1 });
  assert.equal(listLinks(endpoints), "1@1");
});

test("of several links to a node, the open one is chosen, and else the one at its reported address", () => {
  const { endpoints, link, open } = scriptedEndpoints([1, 2]);
  reportAddresses(open(1), { 2: 12 });
  assert.equal(endpoints.findLinkOfNode(2), link(12));
  link(2).dial();
  open(2);
  reportAddresses(open(1), { 2: 12 });
  assert.equal(endpoints.findLinkOfNode(2), link(2));
});

test("a node that reports itself as the leader counts more than the reports of others", () => {
  const { endpoints, link, open } = scriptedEndpoints();
  open(1, { 3: 2 });
  open(2, { 2: 1 });
  open(3, { 2: 3 });
  link(4);
  assert.deepEqual(
    [2, 3, 4].map((group) => findLeader(endpoints.links, group)),
    [3, 2, 0],
  );
});

test("endpoints are dialled in turn, from the current one on, with hedgeMs for each", () => {
  const { nodes, clock, endpoints, link } = scriptedEndpoints();
  endpoints.current = link(2);
  const results = [0, hedgeMs - 1, 1, hedgeMs, hedgeMs].map((ms) => {
    clock.freeze(ms);
    return `${endpoints.dialNext()} ${nodes.dialled.join("")}`;
  });
  assert.deepEqual(results, ["true 2", "true 2", "true 23", "true 231", "false 231"]);
  assert.equal(endpoints.current, link(2));
  for (const node of [1, 2, 3]) nodes.at(node).end();
  clock.freeze(redialMsMax);
  endpoints.current = link(1);
  endpoints.dialNext();
  assert.deepEqual([nodes.dialled.at(-1), endpoints.current.endpoint], [2, endpointOf(2)]);
});

test("only behind a proxy, a node that knows no leader for a second is left", () => {
  for (const staysAtEndpoints of [false, true]) {
    const { clock, link, open, check } = scriptedEndpoints([1], { staysAtEndpoints });
    open(1, {});
    check(999);
    assert.ok(link(1).isOpen);
    check(1);
    assert.equal(link(1).isOpen, !staysAtEndpoints);
    clock.freeze(redialMsMax);
    link(1).dial();
    check();
    assert.notEqual(link(1).state, "idle");
  }
});

test("only behind a proxy, a node that refuses a group's calls is left, at most every ten seconds", () => {
  for (const [staysAtEndpoints, openMs, state] of [
    [true, 9999, "open"],
    [true, 10_000, "idle"],
    [false, 10_000, "open"],
  ]) {
    const { clock, endpoints, link, open } = scriptedEndpoints([1], { staysAtEndpoints });
    open(1);
    clock.freeze(openMs);
    endpoints.leaveIfBehindProxy(link(1));
    assert.equal(link(1).state, state);
    link(1).dial();
    endpoints.leaveIfBehindProxy(link(1));
    assert.notEqual(link(1).state, "idle");
  }
});

test("a node is suspected if it claims a group for which another node names another leader", () => {
  for (const [claim, report, isSuspected] of [
    [{ 2: 1 }, { 2: 3 }, true],
    [{ 2: 1 }, { 2: 1 }, false],
    [{ 2: 1 }, {}, false],
    [{ 2: 2 }, { 2: 3 }, false],
  ]) {
    const { link, open, ask } = scriptedEndpoints();
    open(1, claim);
    ask(1);
    open(2, report);
    assert.equal(link(1).suspectedAtMs < Infinity, isSuspected, JSON.stringify([claim, report]));
  }
});

test("a silent leader is suspected if another node no longer names it, and no third node is dialled", () => {
  const { nodes, link, open, ask, check } = scriptedEndpoints([1, 2, 3], NEVER_OVERDUE);
  open(1, { 2: 1 });
  open(2, {});
  ask(1);
  check();
  check(pingMs);
  check(hedgeMs);
  assert.deepEqual([link(1).state, nodes.dialled], ["idle", [1, 2]]);
});

test("the status of an endpoint names why its connection failed, or else why it refused a request", () => {
  const { endpoints, refusals, link, open, fail } = scriptedEndpoints();
  open(1);
  refusals.setReason(link(1), "busy");
  fail(2);
  assert.deepEqual(
    endpoints.status(refusals).map(({ why }) => why),
    ["busy", "connection reset", ""],
  );
});

/** Node 1 has just become overdue. The other `connected` nodes name it as the leader. */
function withOverdueNode(connected: number[]) {
  const world = scriptedEndpoints();
  for (const node of connected) world.open(node, { 1: 1 });
  world.ask(1);
  world.check(overdueMs);
  world.check(overdueMs);
  return { ...world, pong: (node) => world.nodes.at(node).tell({ kind: "pong", id: 1 }) };
}

test("while a node is overdue, the others are pinged every overdueMs, and more are dialled if none answers", () => {
  const { nodes, clock, endpoints, check, pong } = withOverdueNode([1, 2]);
  const state = () => `${nodes.at(1).sent("ping").length} ${nodes.at(2).sent("ping").length} ${nodes.dialled.length}`;
  check(overdueMs - 1);
  assert.deepEqual([state(), endpoints.nextWakeMs(clock.nowMs(), false)], ["1 1 2", clock.nowMs() + 1]);
  pong(2);
  check(1);
  assert.equal(state(), "1 2 2");
  check(overdueMs);
  assert.equal(state(), "1 3 3");
});
