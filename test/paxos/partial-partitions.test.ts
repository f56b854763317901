import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeOf, counterOf } from "@quorate/paxos";
import { type Lab, labOf } from "./lab.ts";
import type { LabNode } from "./lab-node.ts";
import { majorityOf } from "./nodes.ts";

const TIMEOUT_MS = 300;

/** Cuts all links except these, which work both ways. */
function only(lab: Lab, ...links: readonly (readonly [number, number])[]): void {
  lab.cuts.clear();
  for (const { id } of lab.nodes) {
    const linked = links.flatMap(([one, other]) => (one === id ? [other] : other === id ? [one] : []));
    for (const { id: other } of lab.nodes) if (!linked.includes(other)) lab.cuts.add(`${id} ${other}`);
  }
}

const others = (lab: Lab, ...not: readonly LabNode[]): LabNode[] => lab.nodes.filter((node) => !not.includes(node));

/**
 * `openings`: how often a node became the open leader. `highest`: the highest ballot in any event.
 */
const openings = (lab: Lab): number =>
  lab.nodes.flatMap((node) => node.events).filter((event) => event.kind === "opened").length;
const highest = (lab: Lab): number =>
  Math.max(...lab.nodes.flatMap((node) => node.events).map((event) => ("ballot" in event ? event.ballot : 0)));

/**
 * Waits until an open leader from `among` gets `text` chosen. Returns the milliseconds that this
 * took.
 */
function untilChosen(lab: Lab, among: readonly LabNode[], text: string, atMostMs: number): number {
  for (let waited = 0; waited <= atMostMs; waited += 10) {
    for (const node of among) {
      if (node.openBallot === 0 || lab.proposeOne(node, text) !== "taken") continue;
      lab.settle();
      if (lab.texts(node.id).includes(text)) return waited;
    }
    lab.run(10);
  }
  throw new Error(`"${text}" was not chosen within ${atMostMs} ms`);
}

/** Asserts that for `ms` no node becomes leader and no node raises its ballot. */
function assertStable(lab: Lab, ms: number): void {
  const opened = openings(lab);
  const ballot = highest(lab);
  lab.run(ms);
  assert.equal(openings(lab), opened, "nobody opens anew");
  assert.equal(highest(lab), ballot, "no ballot is wasted");
}

test("quorum loss: when the only node that hears a quorum is not the leader, it leads within 4 election timeouts", () => {
  for (const hubAt of [0, 1, 2, 3]) {
    const lab = labOf(majorityOf(1, 2, 3, 4, 5));
    const old = lab.elect();
    lab.proposeOne(old, "before");
    lab.run(100);
    const hub = others(lab, old)[hubAt]!;
    only(lab, ...others(lab, hub).map((node) => [node.id, hub.id] as const));
    untilChosen(lab, [hub], "after", 4 * TIMEOUT_MS);
    lab.run(500);
    assertStable(lab, 5_000);
    assert.equal(lab.leader, hub);
    for (const node of lab.nodes) assert.deepEqual(lab.texts(node.id), ["before", "after"]);
  }
});

test("constrained election: the only node that hears a quorum leads within 4 election timeouts, though its log is behind", () => {
  for (const hubAt of [0, 1, 2, 3]) {
    const lab = labOf(majorityOf(1, 2, 3, 4, 5));
    const old = lab.elect();
    const hub = others(lab, old)[hubAt]!;
    lab.isolate(hub.id);
    const missed: string[] = [];
    for (let count = 0; count < 20; count++) {
      missed.push(`${count}`);
      lab.proposeOne(old, `${count}`);
      lab.settle();
    }
    assert.deepEqual(lab.texts(hub.id), []);
    only(lab, ...others(lab, hub, old).map((node) => [node.id, hub.id] as const));
    untilChosen(lab, [hub], "after", 4 * TIMEOUT_MS);
    lab.run(500);
    for (const node of others(lab, old)) assert.deepEqual(lab.texts(node.id), [...missed, "after"]);
    assertStable(lab, 5_000);
  }
});

test("chained: with two of three nodes that do not hear each other, one leader stands and no ballot is wasted", () => {
  for (const cutFrom of ["the leader", "a follower"]) {
    const lab = labOf(majorityOf(1, 2, 3));
    const old = lab.elect();
    const [left, right] = others(lab, old) as [LabNode, LabNode];
    if (cutFrom === "the leader") only(lab, [old.id, left.id], [left.id, right.id]);
    else only(lab, [old.id, left.id], [old.id, right.id]);
    untilChosen(lab, lab.nodes, "after", 4 * TIMEOUT_MS);
    lab.run(2_000);
    assertStable(lab, 10_000);
    lab.cuts.clear();
    assertStable(lab, 2_000);
    for (const node of lab.nodes) assert.deepEqual(lab.texts(node.id), ["after"]);
  }
});

test("one-way cuts: a leader that is heard and does not hear is replaced within 4 election timeouts", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const old = lab.elect();
  lab.loses = (_, to) => to === old.id;
  untilChosen(lab, others(lab, old), "after", 4 * TIMEOUT_MS);
  lab.run(1_000);
  assertStable(lab, 5_000);
});

test("a node that was cut off for long returns and disturbs nobody", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const leader = lab.elect();
  const away = others(lab, leader)[0]!;
  lab.isolate(away.id);
  lab.run(20_000);
  lab.proposeOne(leader, "a");
  lab.cuts.clear();
  assertStable(lab, 3_000);
  assert.equal(lab.leader, leader);
  assert.deepEqual(lab.texts(away.id), ["a"]);
});

test("a restarted follower returns and disturbs nobody", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const leader = lab.elect();
  const away = others(lab, leader)[0]!;
  lab.crash(away);
  lab.run(2_000);
  lab.proposeOne(leader, "a");
  lab.restart(away);
  assertStable(lab, 3_000);
  assert.deepEqual(lab.texts(away.id), ["a"]);
});

test("a link that flaps does not unseat a leader", () => {
  for (const periodMs of [20, 70, 150, 400, 900]) {
    const lab = labOf(majorityOf(1, 2, 3));
    const leader = lab.elect();
    const far = others(lab, leader)[0]!;
    const downAt = (): boolean => Math.floor(lab.nowMs / periodMs) % 2 === 1;
    lab.loses = (from, to) => downAt() && [from, to].includes(leader.id) && [from, to].includes(far.id);
    assertStable(lab, 10_000);
    assert.equal(lab.leader, leader, `a period of ${periodMs} ms`);
  }
});

test("a leader whose disk stalls steps down, and another one leads", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const old = lab.elect();
  old.syncs = false;
  lab.proposeOne(old, "stuck");
  lab.run(1_200);
  assert.ok(old.events.some((event) => event.kind === "resigned" && event.why.includes("disk")));
  untilChosen(lab, others(lab, old), "after", 4 * TIMEOUT_MS);
  const after = lab.leader;
  assert.notEqual(after, old);
  lab.run(3_000);
  assert.equal(lab.leader, after, "a node with a stalled disk takes the lead from nobody");
  old.syncs = true;
  lab.sync(old, Infinity);
  lab.run(500);
  for (const node of lab.nodes) assert.equal(lab.texts(node.id).filter((text) => text === "after").length, 1);
});

test("a leader whose event loop stood still learns who took over before it proposes anything", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const old = lab.elect();
  old.up = false;
  lab.run(4 * TIMEOUT_MS);
  const successor = lab.leader;
  assert.ok(successor !== null && successor !== old);
  old.up = true;
  lab.proposeOne(old, "late");
  untilChosen(lab, [successor], "after", 4 * TIMEOUT_MS);
  lab.run(TIMEOUT_MS);
  assert.equal(lab.leader, successor);
  assert.ok(old.events.some((event) => event.kind === "resigned" && event.why.includes("higher ballot")));
  for (const { id } of lab.nodes) assert.deepEqual(lab.texts(id), ["after"]);
});

test("an orderly transfer is over within an election timeout, and takes nothing along that was not chosen", () => {
  const lab = labOf({ ...majorityOf(1, 2, 3), leaseMs: 250 });
  const old = lab.elect();
  lab.run(500);
  const heir = others(lab, old)[1]!;
  lab.proposeOne(old, "a");
  assert.equal(old.engine.transferTo(heir.id), null);
  lab.turn(old);
  lab.settle();
  lab.run(100);
  assert.equal(lab.leader, heir);
  assert.deepEqual(lab.texts(heir.id), ["a"]);
  assert.equal(nodeOf(heir.openBallot), heir.id);
  assert.ok(counterOf(heir.openBallot) >= counterOf(old.openBallot));
});
