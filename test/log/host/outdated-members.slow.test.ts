import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { LOG_LIMITS, type Transport } from "@quorate/log";
import { GROUP, SecondGroup, SHORT_LOG } from "./second-group.ts";

/**
 * A group that has moved while node 3 was down. Each node opens the group as soon as the host reports
 * that another node considers it a member.
 */
class MovedGroup {
  readonly group: SecondGroup;
  /** The nodes that have opened the group because of a message, in order. */
  readonly opened: number[] = [];

  constructor(voters: readonly number[]) {
    const group = new SecondGroup(6, [1, 2, 3], SHORT_LOG);
    this.group = group;
    group.write(30, 2_000);
    group.kill(3);
    for (const id of voters) if (id > 3) group.open(id);
    group.change(...voters);
    for (const id of [1, 2]) if (!voters.includes(id)) group.awaitLeft(id);
    group.write(30, 2_000);
    for (const id of [1, 2, 3]) this.openWhenHeard(id);
  }

  openWhenHeard(id: number): void {
    this.group.cluster.node(id).onUnknownGroup = () => {
      this.opened.push(id);
      this.group.open(id);
    };
  }

  /** Starts node 3, which still believes that it votes with the nodes 1 and 2. */
  startOutdated(): void {
    const { group } = this;
    group.cluster.start(3);
    group.until("node 3 serves", () => group.cluster.node(3).replica !== null);
    group.open(3);
  }
}

describe("a node that was down while it was removed from a group", () => {
  for (const [voters, what] of [
    [[1, 4, 5], "some"],
    [[4, 5, 6], "all"],
  ] as const) {
    it(`It learns of its removal within two seconds if ${what} of the members that it knows have left. They do not open the group again.`, () => {
      const moved = new MovedGroup(voters);
      const { group } = moved;
      const { time } = group.cluster;
      moved.startOutdated();
      const startedMs = time.nowMs;
      group.awaitLeft(3);
      assert.ok(time.nowMs - startedMs < 2_000, `${time.nowMs - startedMs} ms`);
      time.run(2_000);
      assert.deepEqual(moved.opened, []);
    });
  }

  it("If its disk has no space for a snapshot that says so, it asks for one more and more rarely.", () => {
    const moved = new MovedGroup([1, 4, 5]);
    // Until then, the leader may keep entries for the new members, and could send these instead.
    moved.group.cluster.time.run(2 * LOG_LIMITS.heldForMs);
    const { disk } = moved.group.cluster.node(3);
    let attempts = 0;
    disk.fault = ({ kind, path }) => {
      if (kind !== "write" || !path.endsWith(".part")) return null;
      attempts += 1;
      return { kind: "full", position: 0 };
    };
    moved.startOutdated();
    moved.group.cluster.time.run(60_000);
    assert.ok(attempts > 0 && attempts < 10, `${attempts} attempts`);
  });

  it("It does not make a node with a new disk open the group.", () => {
    const moved = new MovedGroup([1, 4, 5]);
    const { cluster } = moved.group;
    cluster.kill(2);
    cluster.add(2);
    cluster.start(2, true);
    moved.openWhenHeard(2);
    cluster.time.run(2_000);
    moved.startOutdated();
    moved.group.awaitLeft(3);
    assert.deepEqual(moved.opened, []);
  });
});

it("A replica that had left returns if only a candidate is there to ask for its vote.", () => {
  let isSnapshotDelayed = true;
  const group = new SecondGroup(4, [1, 2, 3], {
    ...SHORT_LOG,
    transport: (network) => {
      const send = network.send.bind(network);
      return Object.assign(network, {
        send: (...sent: Parameters<Transport["send"]>): void => {
          if (sent[0] !== GROUP || sent[3].kind !== "snapshot-chunk" || !isSnapshotDelayed) send(...sent);
        },
      });
    },
  });
  const { cluster } = group;
  group.write(10);
  group.change(1, 2);
  group.awaitLeft(3);
  cluster.node(3).onUnknownGroup = () => group.open(3);
  // Both other voters have all entries, so the leader does not wait until node 3 has caught up.
  group.change(1, 2, 3);
  group.until("both know that node 3 votes", () =>
    [1, 2].every((id) => group.replicas.get(id)!.state().membership.members.voters.length === 3),
  );
  group.kill(group.awaitLeader().state().leader);
  group.restart(3);
  assert.equal(group.hasLeft(3), true, "it has no snapshot yet");
  isSnapshotDelayed = false;
  group.awaitLeader();
  assert.equal(group.hasLeft(3), false);
});

it("A new disk that opens a group on the last heartbeat for the lost disk deletes the replica again.", () => {
  const group = new SecondGroup(4, [1, 2, 3], SHORT_LOG);
  const { cluster } = group;
  group.write(30, 2_000);
  group.kill(3);
  // The id of a process is derived from this count, and must differ from that of the last one.
  cluster.add(3).life = 10;
  cluster.start(3, true);
  let isAddressed = false;
  cluster.node(3).onUnknownGroup = () => (isAddressed = true);
  group.open(4);
  group.until("the leader addresses the new disk", () => isAddressed);
  group.change(1, 2, 4);
  cluster.time.run(100);
  group.open(3);
  group.awaitLeft(3);
  assert.equal(group.hasLeft(3), true);
});
