import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ENGINE_DEFAULTS, type Members } from "@quorate/paxos";
import { Lab, type LabOptions } from "./lab.ts";
import type { LabNode } from "./lab-node.ts";
import { majorityOf, member } from "./nodes.ts";

/** A group in which node 1 leads, and the votes of lower nodes arrive first. Time passes only when a test says so. */
class LoneCaller extends Lab {
  readonly first = this.node(1);

  constructor(members: Members = majorityOf(1, 2, 3), options: LabOptions = {}) {
    super(members, options);
    for (const node of this.nodes) node.syncs = true;
    this.turn(this.first, () => this.first.engine.campaignNow());
    this.run(200);
  }

  /** Proposes a batch, and returns the nodes that are sent it at once. */
  begin(text: string = "a"): readonly number[] {
    assert.deepEqual(this.propose(this.first, this.first.openBallot, text), ["taken"]);
    return this.receivers;
  }

  get receivers(): readonly number[] {
    return this.wire.filter(({ message }) => message.kind === "accept").map(({ to }) => to);
  }

  call(text?: string): readonly number[] {
    const receivers = this.begin(text);
    this.settle();
    return receivers;
  }

  /** Writes enough batches to begin the sparing, and returns the receivers of the last one. */
  warmUp(): readonly number[] {
    return Array.from({ length: 6 }, () => this.call()).at(-1)!;
  }

  lastSlotOf(node: LabNode): number {
    return node.durable.accepted.at(-1)!.slot;
  }

  get haveAllEntries(): boolean {
    return this.nodes.every((node) => this.lastSlotOf(node) === this.lastSlotOf(this.first));
  }
}

describe("a thrifty leader (rule 67)", () => {
  it("sends a run of batches only to the quickest quorum, and to the others together after a pause of 10 ms", () => {
    const lab = new LoneCaller(majorityOf(1, 2, 3, 4, 5));
    assert.deepEqual(lab.warmUp(), [2, 3]);
    assert.equal(lab.first.chosenTo, lab.lastSlotOf(lab.first));
    assert.equal(lab.first.engine.dueMs, lab.nowMs + 10);
    lab.pass(10);
    assert.deepEqual(lab.receivers, [4, 5]);
    lab.settle();
    assert.ok(lab.haveAllEntries);
    assert.deepEqual(lab.call(), [2, 3, 4, 5]);
  });

  it("spares them for 30 ms while the batches follow each other without a pause", () => {
    const lab = new LoneCaller();
    lab.warmUp();
    const receivers = Array.from({ length: 4 }, () => (lab.run(8), lab.call()));
    assert.deepEqual(receivers, [[2], [2], [2], [2, 3]]);
    assert.ok(lab.haveAllEntries);
  });

  it("spares nobody in a short burst, or between rare batches", () => {
    const lab = new LoneCaller();
    for (let burst = 0; burst < 3; burst++) {
      for (let batch = 0; batch < 3; batch++) assert.deepEqual(lab.call(), [2, 3]);
      lab.run(30);
    }
  });

  for (const { what, stalled } of [
    { what: "the quick voter", stalled: 2 },
    { what: "the leader", stalled: 1 },
  ])
    it(`chooses an entry within 10 ms if the disk of ${what} stalls, and no later one waits`, () => {
      const lab = new LoneCaller();
      lab.warmUp();
      const { chosenTo } = lab.first;
      lab.node(stalled).syncs = false;
      lab.call();
      assert.equal(lab.first.chosenTo, chosenTo);
      lab.run(10);
      assert.equal(lab.first.chosenTo, chosenTo + 1);
      lab.warmUp();
      assert.equal(lab.first.chosenTo, chosenTo + 7);
    });

  it("sends a batch to all if an earlier one is undecided", () => {
    const lab = new LoneCaller();
    lab.warmUp();
    lab.node(2).syncs = false;
    lab.call();
    assert.deepEqual(lab.call(), [2, 3]);
    assert.equal(lab.first.chosenTo, lab.lastSlotOf(lab.first));
  });

  it("withholds no more than one message holds, and no large batch", () => {
    const lab = new LoneCaller(undefined, { config: { limits: { ...ENGINE_DEFAULTS.limits, messageEntriesMax: 2 } } });
    lab.warmUp();
    assert.ok(lab.call().includes(3));
    assert.deepEqual([lab.call(), lab.call("a".repeat(40_000))], [[2], [2, 3]]);
  });

  it("keeps the withheld entries of a non-voter, although all voters have them", () => {
    const lab = new LoneCaller({ ...majorityOf(1, 2), nonVoters: [member(3)] });
    assert.deepEqual(lab.warmUp(), [2]);
    lab.run(10);
    assert.ok(lab.haveAllEntries);
  });

  for (const { what, act } of [
    { what: "a read", act: (lab: Lab, node: LabNode) => lab.read(node, 1) },
    { what: "a hand-over", act: (_: Lab, { engine }: LabNode) => engine.transferTo(3) },
    {
      what: "a change of members",
      act: (_: Lab, { engine }: LabNode) => engine.changeMembers(majorityOf(1, 3), { force: true }),
    },
  ])
    it(`sends the withheld entries at once for ${what}`, () => {
      const lab = new LoneCaller();
      lab.warmUp();
      const { chosenTo } = lab.first;
      lab.turn(lab.first, () => act(lab, lab.first));
      assert.equal(lab.wire.find(({ to }) => to === 3)?.message.kind, "accept");
      lab.settle();
      assert.ok(lab.node(3).chosenTo >= chosenTo);
    });

  for (const { what, act } of [
    { what: "has waited for a slot", act: (_: Lab, { engine }: LabNode) => engine.followEagerly!(true) },
    { what: "has forwarded a read", act: (lab: Lab, node: LabNode) => lab.read(node, 1) },
  ])
    it(`spares nobody for a second after a follower ${what}`, () => {
      const lab = new LoneCaller();
      const follower = lab.node(3);
      lab.warmUp();
      lab.turn(follower, () => act(lab, follower));
      lab.settle();
      assert.equal(follower.chosenTo, lab.first.chosenTo);
      lab.turn(follower, () => follower.engine.followEagerly!(false));
      lab.run(900);
      assert.deepEqual(lab.warmUp(), [2, 3]);
      lab.run(200);
      assert.deepEqual(lab.warmUp(), [2]);
    });

  it("spares nobody in a group with a standby", () => {
    const nonVoters = [{ ...member(4), isStandby: true as const }];
    const lab = new LoneCaller({ ...majorityOf(1, 2, 3), nonVoters, standby: { mode: "performance", arbiter: "" } });
    assert.deepEqual(lab.warmUp(), [2, 3, 4]);
  });

  it("loses no entry if it dies, and the spared voter succeeds it", () => {
    const lab = new LoneCaller();
    lab.warmUp();
    const { chosenTo } = lab.first;
    const spared = lab.node(3);
    assert.ok(lab.lastSlotOf(spared) < chosenTo);
    lab.crash(lab.first);
    lab.turn(spared, () => spared.engine.campaignNow());
    assert.equal(lab.elect(), spared);
    assert.deepEqual(spared.log.get(chosenTo)?.bytes, lab.first.log.get(chosenTo)!.bytes);
  });
});
