import assert from "node:assert/strict";
import { test } from "node:test";
import { labOf } from "./lab.ts";
import { majorityOf, member } from "./nodes.ts";

test("three nodes elect one leader, and what it is given is chosen at all of them in order", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const leader = lab.elect();
  for (const text of ["a", "b", "c"]) assert.equal(lab.proposeOne(leader, text), "taken");
  lab.run(100);
  for (const id of [1, 2, 3]) assert.deepEqual(lab.texts(id), ["a", "b", "c"]);
});

test("one node alone is a group that leads itself", () => {
  const lab = labOf(majorityOf(1));
  const leader = lab.elect(20);
  assert.equal(lab.proposeOne(leader, "a"), "taken");
  lab.run(10);
  assert.deepEqual(lab.texts(1), ["a"]);
});

test("nothing is chosen while no disk but the leader's syncs", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const leader = lab.elect();
  for (const node of lab.nodes) node.syncs = false;
  lab.proposeOne(leader, "a");
  lab.settle();
  lab.sync(leader, Infinity);
  lab.settle();
  assert.deepEqual(lab.texts(leader.id), []);
  const follower = lab.nodes.find((node) => node !== leader)!;
  lab.sync(follower, Infinity);
  lab.settle();
  assert.deepEqual(lab.texts(leader.id), ["a"]);
});

test("a crash of the leader is followed by another one within 100 ms once its links are refused, and nothing chosen is lost", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const old = lab.elect();
  lab.proposeOne(old, "a");
  lab.run(100);
  lab.crash(old);
  for (const node of lab.nodes) if (node !== old) node.engine.suspect(old.id);
  const next = lab.elect(100);
  assert.notEqual(next.id, old.id);
  assert.equal(lab.proposeOne(next, "b"), "taken");
  lab.run(100);
  lab.restart(old);
  lab.run(300);
  for (const id of [1, 2, 3]) assert.deepEqual(lab.texts(id), ["a", "b"]);
});

test("all nodes restart at once and everything chosen is still there", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const leader = lab.elect();
  for (let count = 0; count < 500; count++) {
    assert.equal(lab.proposeOne(leader, `${count}`), "taken");
    lab.settle();
  }
  lab.run(100);
  const before = lab.texts(1);
  assert.equal(before.length, 500);
  for (const id of [1, 2, 3]) lab.crash(lab.node(id));
  lab.wire.length = 0;
  for (const id of [1, 2, 3]) lab.restart(lab.node(id));
  lab.elect();
  lab.run(200);
  for (const id of [1, 2, 3]) assert.deepEqual(lab.texts(id), before);
});

test("a node that was away catches up while the others go on", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const leader = lab.elect();
  const away = [1, 2, 3].find((id) => id !== leader.id)!;
  lab.isolate(away);
  for (let count = 0; count < 1_000; count++) {
    lab.proposeOne(leader, `${count}`);
    lab.settle();
  }
  lab.cuts.clear();
  for (let count = 1_000; count < 1_200; count++) {
    lab.proposeOne(leader, `${count}`);
    lab.run(10);
  }
  lab.run(300);
  assert.equal(lab.leader, leader);
  assert.deepEqual(lab.texts(away), lab.texts(leader.id));
  assert.equal(lab.texts(away).length, 1_200);
});

test("members change from 1 to 3 to 5 and back while batches go on", () => {
  const lab = labOf(majorityOf(1), { spare: [2, 3, 4, 5] });
  let leader = lab.elect();
  let count = 0;
  const load = (ms: number): void => {
    for (let waited = 0; waited < ms; waited += 10) {
      const now = lab.leader;
      if (now !== null) {
        leader = now;
        if (lab.proposeOne(leader, `${count}`) === "taken") count++;
      }
      lab.run(10);
    }
  };
  load(100);
  for (const set of [[1, 2, 3], [1, 2, 3, 4, 5], [3, 4, 5], [4]]) {
    assert.equal(leader.engine.changeMembers(majorityOf(...set)), null);
    lab.turn(leader);
    load(2_000);
    assert.deepEqual(
      leader.engine.output().membership.members.voters,
      set.map((node) => member(node)),
      `set ${set.join()}`,
    );
  }
  assert.ok(count > 400, `${count} batches were taken`);
  assert.deepEqual(lab.texts(4), lab.texts(leader.id));
  assert.equal(new Set(lab.texts(4)).size, lab.texts(4).length);
});

test("a read is confirmed by a round begun after it arrived, at the leader and at a follower", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const leader = lab.elect();
  const follower = lab.nodes.find((node) => node !== leader)!;
  lab.proposeOne(leader, "a");
  lab.run(100);
  lab.read(leader, 1);
  assert.equal(leader.reads.length, 0);
  lab.settle();
  assert.equal(leader.reads[0]!.bound, leader.chosenTo);
  lab.read(follower, 9);
  lab.settle();
  assert.deepEqual(follower.reads, [{ token: 9, bound: leader.reads[0]!.bound, validUntilMs: Infinity }]);
});

test("a copy of an engine goes on by itself and leaves the original as it was", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const leader = lab.elect();
  const before = leader.engine.fingerprint();
  const copy = leader.engine.copy();
  assert.equal(copy.fingerprint(), before);
  assert.equal(copy.propose(leader.openBallot, new Uint8Array(1)), "taken");
  assert.equal(leader.engine.fingerprint(), before);
  assert.notEqual(copy.fingerprint(), before);
});
