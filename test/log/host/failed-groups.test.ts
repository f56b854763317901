import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { compose, type Composite, fromReducer } from "@quorate/machine";
import { GROUP, SecondGroup } from "./second-group.ts";

const SMALL = { limits: { checkpointEntries: 10 } };

/** The machine of `count` in another release, or with another function. */
function release(version: number, apply: (state: number, command: string) => number = (state) => state): Composite {
  const machine = fromReducer({
    name: "count",
    version,
    versionMin: 1,
    versionFor: () => 1,
    initial: 0,
    apply: (state: number, command: string) => [apply(state, command) + command.length, state + 1],
  });
  return compose([machine]);
}

/** Checks that group 2 has failed on node 3 with this error, and that the node still serves group 1. */
function assertOnlyGroupFailed(group: SecondGroup, code: string): void {
  const { host, replica, failures } = group.cluster.node(3);
  const { state, failedGroups } = host!.status();
  assert.deepEqual(
    failedGroups.map((failed) => [failed.group, failed.error.code]),
    [[GROUP, code]],
  );
  assert.deepEqual([state, replica!.state().error, failures], ["formed", null, []]);
}

describe("a group that a node cannot run", () => {
  it("If its machines are missing, it does not open and does not vote. The node runs its other groups.", () => {
    const group = new SecondGroup(3, [1, 2, 3], SMALL);
    const { cluster } = group;
    group.write(20);
    group.restart(3);
    const other = fromReducer({ name: "other", version: 1, initial: 0, apply: (state: number) => [state, state] });
    group.open(3, { machine: compose([other]) });
    group.until("the group is refused", () => group.errors.length > 0);
    assertOnlyGroupFailed(group, "UNKNOWN_MACHINE");

    // One of two replicas that run is no quorum of three.
    group.kill(group.awaitLeader().state().leader);
    cluster.time.run(3_000);
    assert.equal(group.leader(), undefined);

    group.open(3);
    group.write(5);
    assert.deepEqual(cluster.node(3).host!.status().failedGroups, []);
  });

  it("If its log needs a newer release, its replica stops, and the node runs its other groups.", () => {
    const group = new SecondGroup(3, [1, 2, 3], SMALL);
    for (const id of [1, 2]) {
      group.restart(id);
      group.open(id, { machine: release(2) });
      group.awaitLeader();
      group.write(1);
    }
    const leader = [1, 2].find((id) => group.awaitLeader() === group.replicas.get(id));
    if (leader === undefined) {
      group.awaitLeader().transferTo(1, (error) => assert.equal(error, null));
      group.until("node 1 leads", () => group.leader() === group.replicas.get(1));
    }
    group.awaitLeader().activate(true, (error) => assert.equal(error, null));
    group.until("node 3 stops", () => group.replicas.get(3)!.state().error !== null);
    assertOnlyGroupFailed(group, "LOG_NEWER");
    group.write(5);
  });

  it("If its data is lost and no other node has it, it does not open. The node runs its other groups.", () => {
    const group = new SecondGroup(3, [3], SMALL);
    const { disk } = group.cluster.node(3);
    group.write(20);
    const files = group.snapshotFiles(3);
    group.kill(3);
    for (const path of files) disk.deleteDurably(path);
    group.restart(3);
    group.open(3);
    group.until("the group is refused", () => group.errors.length > 0);
    assertOnlyGroupFailed(group, "LOG_CORRUPT");
  });
});
