import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { DirectGroup } from "./direct-group.ts";

const { heartbeatMs, electionTimeoutMs } = ENGINE_DEFAULTS;

/** A group whose leader, node 1, has had answers from all members. */
class BusyGroup extends DirectGroup {
  readonly leader = this.elect(1);
  heartbeats = 0;

  constructor() {
    super();
    this.onOutput = (_node, { sends }) => {
      this.heartbeats += sends.filter(({ message }) => message.kind === "heartbeat").length;
    };
  }

  /** Proposes a batch every 10 ms. */
  write(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += 10) {
      this.pass(10);
      this.leader.engine.propose(this.leader.openBallot, Uint8Array.of(1));
      this.carryOut(this.leader);
    }
  }
}

describe("a busy leader", () => {
  it("sends no heartbeats while all members vote, and stays leader", () => {
    const group = new BusyGroup();
    const { openBallot } = group.leader;
    group.write(10 * electionTimeoutMs);
    assert.equal(group.heartbeats, 0);
    assert.equal(group.leader.openBallot, openBallot);
  });

  it("needs its next tick one heartbeat interval after its last batch, and then reports the batch as chosen", () => {
    const group = new BusyGroup();
    group.write(200);
    assert.equal(group.leader.engine.dueMs, group.nowMs + heartbeatMs);
    assert.equal(group.node(2).chosenTo, group.leader.chosenTo - 1);
    group.pass(heartbeatMs);
    assert.equal(group.node(2).chosenTo, group.leader.chosenTo);
  });

  it("sends heartbeats at the usual rate while one member does not vote", () => {
    const group = new BusyGroup();
    group.write(200);
    group.arrives = (from) => from !== 3;
    group.write(10 * heartbeatMs);
    assert.equal(group.heartbeats, 10);
  });

  it("confirms a read by heartbeats, never by votes", () => {
    const group = new BusyGroup();
    group.write(200);
    group.leader.engine.read(1, false);
    group.write(10);
    assert.equal(group.heartbeats, 1);
  });

  it("resigns without a quorum, also if it gets ticks only when it asks for them", () => {
    const group = new BusyGroup();
    group.write(200);
    const cutMs = group.nowMs;
    group.arrives = () => false;
    while (group.leader.openBallot !== 0 && group.nowMs < cutMs + 10 * electionTimeoutMs)
      group.pass(Math.max(10, group.leader.engine.dueMs - group.nowMs));
    assert.ok(group.nowMs - cutMs <= electionTimeoutMs + 3 * heartbeatMs, `${group.nowMs - cutMs} ms`);
  });
});
