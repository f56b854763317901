import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS, type ErrorFrame } from "@quorate/client";
import { Refusals } from "../../packages/client/src/connections/refusals.ts";
import { ReportedLeader } from "../../packages/client/src/routing/reported-leader.ts";
import { TestTime } from "../log/test-time.ts";
import { refusal, scriptedEndpoints } from "./scripted-endpoints.ts";

/** Returns the times of the attempts of a client whose calls are refused for `outageMs`. */
function findAttemptsMs(code: string, outageMs: number, seed: number): readonly number[] {
  const time = new TestTime();
  const clock = time.clock();
  const refusals = new Refusals(clock, seed, CLIENT_LIMITS);
  const startMs = clock.nowMs();
  const attemptsMs = [0];
  while (attemptsMs.at(-1)! < outageMs) {
    refusals.add({ code } as ErrorFrame);
    refusals.pause();
    time.run(refusals.pausedToMs - clock.nowMs());
    attemptsMs.push(clock.nowMs() - startMs);
  }
  return attemptsMs;
}

test("after an election of 600 ms, a client tries again within 120 ms", () => {
  for (let seed = 1; seed <= 50; seed++) assert.ok(findAttemptsMs("NO_LEADER", 600, seed).at(-1)! <= 720);
});

test("during a long outage, a client tries at most four times a second", () => {
  assert.ok(findAttemptsMs("NO_LEADER", 20_000, 1).filter((atMs) => atMs >= 10_000).length <= 41);
});

test("a client tries at most nine times in the first second if the leader is overloaded", () => {
  assert.ok(findAttemptsMs("OVERLOADED", 1_000, 1).filter((atMs) => atMs < 1_000).length <= 9);
});

test("calls to a keyed group leave a node that is full and knows no leader", () => {
  const time = new TestTime();
  const clock = time.clock();
  const refusals = new Refusals(clock, 1, CLIENT_LIMITS);
  const links = [1, 2].map((node) => ({ node, leaders: new Map(), isBypassed: false }));
  const endpoints = { links, current: links[0] } as never;
  const calls = new ReportedLeader({ group: 2, clock, endpoints, refusals, hedgeMs: 100, staysAtOneNode: false });
  const first = calls.choose()!;
  refusals.pauseAt(first, { code: "OVERLOADED" } as ErrorFrame);
  calls.handleRefusal(first, { code: "NO_LEADER", leader: 0 } as ErrorFrame);
  time.run(CLIENT_LIMITS.retryMsMax);
  assert.deepEqual([first.node, calls.choose()?.node], [1, 2]);
});

test("a client dials the leader that a refusal names, although no node has reported it", () => {
  const clock = new TestTime().clock();
  const refusals = new Refusals(clock, 1, CLIENT_LIMITS);
  const link = { node: 1, leaders: new Map(), isBypassed: false };
  const dialled = [];
  const findLinkOfNode = (node) => ({ dialIfDue: () => dialled.push(node) });
  const endpoints = { links: [link], current: link, findLinkOfNode } as never;
  const calls = new ReportedLeader({ group: 2, clock, endpoints, refusals, hedgeMs: 100, staysAtOneNode: false });
  calls.handleRefusal(calls.choose()!, { code: "NO_LEADER", leader: 5 } as ErrorFrame);
  assert.deepEqual(dialled, [5]);
});

test("refusals of one batch count once, and a reply forgets them all", () => {
  const { clock, refusals, link } = scriptedEndpoints();
  const state = () => [refusals.count, refusals.lastedMs, refusals.lastCode, refusals.reasonOf(link(1))];
  for (const ms of [0, CLIENT_LIMITS.retryMsMin]) {
    clock.freeze(ms);
    assert.equal(refusals.isPaused, false);
    for (let copies = 0; copies < 2; copies++) refusals.pauseAt(link(1), refusal("OVERLOADED"));
  }
  assert.deepEqual(state(), [2, CLIENT_LIMITS.retryMsMin, "OVERLOADED", "busy"]);
  refusals.end(link(1));
  assert.deepEqual(state(), [0, 0, null, ""]);
});

test("the reason of a refusal names the leader, and is forgotten with its connection", () => {
  const { clock, refusals, link, open } = scriptedEndpoints();
  const connection = open(1);
  const reasons = [0, 3].map((leader) => {
    refusals.pauseAt(link(1), refusal("NO_LEADER", leader));
    return refusals.reasonOf(link(1));
  });
  connection.end();
  clock.freeze(1);
  open(1);
  assert.deepEqual([...reasons, refusals.reasonOf(link(1))], ["knows no leader", "says that node 3 leads", ""]);
});
