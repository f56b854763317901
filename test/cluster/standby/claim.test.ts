import assert from "node:assert/strict";
import { test } from "node:test";
import { claimTimeline, judgeClaim } from "../../../packages/cluster/src/standby/claim.ts";
import { STANDBY_TOPICS, surveyCodec, timelineOf } from "../../../packages/cluster/src/standby/messages.ts";
import { failure, fakeCluster, fakeReplica } from "../fakes.ts";
import { arbiterNamed, DECISION, fakeArbiter, FIRST, holdingsOf, USUAL } from "./fake-sites.ts";

const STORED = { ...DECISION, ...timelineOf(DECISION), outcome: null };
const FORCED = { ...STORED, arbiter: "", isConfirmed: true };
const REPLACEMENT = { ...DECISION, number: 3, arbiter: "", marks: [], earlier: [STORED] };
const OWN = timelineOf(REPLACEMENT);

/** `claim` keeps no state, so a second call stands for a node that has restarted. */
function start() {
  const [arbiter, cluster] = [fakeArbiter({ timeline: timelineOf(DECISION), decision: DECISION }), fakeCluster()];
  const peer = {
    timeline: OWN,
    pausedFor: REPLACEMENT as typeof REPLACEMENT | null,
    holdings: holdingsOf(5),
    opened: null,
  };
  cluster.on[STANDBY_TOPICS.survey] = () => surveyCodec.encode(peer);
  const main = fakeReplica({ membership: { members: USUAL } });
  const context = { main, ask: cluster.ask, arbiter: arbiterNamed(arbiter) };
  return {
    arbiter,
    peer,
    claim: (node = 4, decision = REPLACEMENT) => claimTimeline({ ...context, node } as never, decision),
  };
}

test("a replacement claims only a record that it explains (standby rule 19)", () => {
  const [lower, equal] = [2, 3].map((number) => ({ number, id: 9 }));
  for (const { what, timeline, change, verdict } of [
    { what: "the replaced failover", timeline: STORED, verdict: "granted" },
    { what: "a rival with its number", timeline: equal, verdict: "overtaken" },
    { what: "the same, as a retry", timeline: equal, change: { isRetry: true }, verdict: "overtaken" },
    { what: "a lower rival", timeline: lower, verdict: "overtaken" },
    { what: "a lower rival, forced", timeline: lower, change: { isConfirmed: true }, verdict: "overtaken" },
    { what: "a lower rival, as a retry", timeline: lower, change: { isRetry: true }, verdict: "granted" },
    { what: "lost data", timeline: FIRST, verdict: "unknown" },
    { what: "lost data, forced", timeline: FIRST, change: { isConfirmed: true }, verdict: "granted" },
    { what: "silence", verdict: "unknown" },
    { what: "silence, forced", change: { isConfirmed: true }, verdict: "granted" },
    { what: "silence after a forced failover", change: { earlier: [FORCED] }, verdict: "granted" },
    { what: "silence after one of the other site", change: { earlier: [], isRetry: true }, verdict: "unknown" },
  ]) {
    const record = timeline === undefined ? null : fakeArbiter({ timeline }).record;
    assert.equal(judgeClaim({ ...REPLACEMENT, ...change }, record), verdict, what);
  }
});

test("a claim with a lost reply opens nothing, and can be repeated without erasing later marks", async () => {
  const { arbiter, claim } = start();
  const { update } = arbiter;
  arbiter.update = (change) => update(change).then(() => Promise.reject(failure("DEADLINE")));
  assert.match(await claim(), /does not answer .* --force/);
  assert.deepEqual([arbiter.record.timeline, arbiter.record.decision], [OWN, null]);
  arbiter.update = update;
  arbiter.record.marks = [...DECISION.marks];
  assert.equal(await claim(), "");
  assert.deepEqual(arbiter.record.marks, DECISION.marks);
});

test("participants that claim at once all succeed, and another decision with their number does not", async () => {
  const { claim } = start();
  const [four, five, rival] = await Promise.all([claim(4), claim(5), claim(1, { ...REPLACEMENT, site: "east" })]);
  assert.deepEqual([four, five], ["", ""]);
  assert.match(rival, /another failover.* --accept-loss/);
});

test("a participant that cannot reach the arbiter opens once another one has", async () => {
  const { arbiter, peer, claim } = start();
  arbiter.answer = failure("DEADLINE");
  assert.match(await claim(), /does not answer/);
  peer.pausedFor = null;
  assert.equal(await claim(), "");
});
