import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { type DiskOperation, LOSE_ALL, type Transport } from "@quorate/log";
import { GroupClient } from "./group-client.ts";
import { GROUP, SecondGroup, SHORT_LOG } from "./second-group.ts";

const SMALL = { limits: { checkpointEntries: 10 } };

/** Waits until the replicas of these nodes have the same state, and checks that they do. */
function assertAgree(group: SecondGroup, ...ids: readonly number[]): void {
  group.until(`the nodes ${ids.join(", ")} agree`, () => {
    const states = ids.map((id) => group.replicas.get(id)?.state());
    return new Set(states.map((state) => `${state?.digest} ${state?.appliedTo}`)).size === 1;
  });
}

describe("a replica that was removed from its group", () => {
  it("It deletes its snapshots and votes, and keeps its promised ballot. Opened again, it needs a snapshot.", () => {
    const group = new SecondGroup(4, [1, 2, 3], SMALL);
    const { time } = group.cluster;
    group.write(30);
    assert.ok(group.snapshotFiles(3).length > 0);
    const before = group.replicas.get(3)!;
    group.open(4);
    group.change(1, 2, 4);
    group.awaitLeft(3);
    const { ballot, membership } = before.state();
    assert.deepEqual(group.snapshotFiles(3), []);
    assert.deepEqual([group.hasLeft(1), group.hasLeft(3)], [false, true]);
    assert.deepEqual(group.cluster.node(3).host!.status().groups, [1]);

    group.open(3);
    time.run(2_000);
    assert.deepEqual(group.cluster.node(3).host!.status().fetching, [GROUP], "it is no member yet");
    group.change(1, 3, 4);
    assertAgree(group, 1, 3, 4);
    const after = group.replicas.get(3)!.state();
    assert.ok(after.ballot >= ballot && after.membership.slot > membership.slot);
    assert.equal(group.hasLeft(3), false);
    group.awaitLeft(2);
    group.write(5);
  });

  it("If the power fails at any step of leaving, it leaves after the restart, and can return.", () => {
    const isHit: readonly ((operation: DiskOperation) => boolean)[] = [
      ({ kind }) => kind === "sync",
      ({ kind, path }) => kind === "list" && path === "snapshot",
      ({ kind, path }) => kind === "remove" && path.endsWith(".snap"),
      ({ kind, path }) => kind === "remove" && path.endsWith(".space"),
    ];
    const group = new SecondGroup(4, [1, 2, 3], SMALL);
    const { cluster } = group;
    const { disk, host } = cluster.node(3);
    const runs = (): boolean => cluster.node(3).host!.status().groups.includes(GROUP);
    assert.ok(host !== null && runs());
    group.write(40);
    group.open(4);
    for (const [step, hits] of isHit.entries()) {
      let hit = false;
      // From the moment at which the replica has ended.
      disk.fault = (operation) => {
        hit ||= !runs() && hits(operation);
        return hit ? { kind: "stall", position: 0 } : null;
      };
      group.change(1, 2, 4);
      group.until(`step ${step} is reached`, () => hit);
      disk.fault = () => null;
      cluster.powerLoss([3], LOSE_ALL);
      group.left.length = 0;
      group.restart(3);
      const hadLeft = group.hasLeft(3);
      assert.equal(hadLeft, step > 0, `step ${step}`);
      assert.equal(group.snapshotFiles(3).length > 0, !hadLeft, `step ${step}`);
      group.open(3);
      if (!hadLeft) {
        group.awaitLeft(3);
        group.open(3);
      }
      group.write(2);
      group.change(1, 2, 3);
      group.awaitLeft(4);
      group.open(4);
      assertAgree(group, 1, 2, 3);
      // After its second checkpoint, node 3 has a file that reserves space for the next one.
      group.write(20);
    }
    assert.deepEqual([group.errors, cluster.node(3).failures], [[], []]);
  });

  it("Opened by mistake, it sends nothing, and its log stays short. It keeps what it must not forget.", () => {
    const group = new SecondGroup(4, [1, 2, 3], SHORT_LOG);
    const { cluster } = group;
    group.write(10);
    group.open(4);
    group.change(1, 2, 4);
    group.awaitLeft(3);
    group.open(3);
    const segments = (): readonly string[] =>
      cluster
        .node(3)
        .disk.paths()
        .filter((path) => path.endsWith(".seg"));
    const first = segments();
    const { ballot } = group.awaitLeader().state();
    const client = new GroupClient(cluster, () => cluster.replicas);
    while (segments().some((path) => first.includes(path))) client.write(2_000);
    assert.ok(segments().length <= 4, `${segments().length} segments`);
    // Nobody considers it a member, so it gives up.
    cluster.time.run(10_000);
    const { fetching, failedGroups } = cluster.node(3).host!.status();
    assert.deepEqual([fetching, failedGroups, group.left], [[], [], [3, 3]]);
    assert.equal(group.awaitLeader().state().ballot, ballot, "the group has the same leader");
    group.restart(3);
    assert.equal(group.hasLeft(3), true);
    group.open(3);
    group.change(1, 3, 4);
    assert.ok(group.replicas.get(3)!.state().ballot >= ballot);
  });
});

it("A replica that has returned does not take a late answer to an earlier read for the answer to a new one.", () => {
  type Answer = Parameters<Transport["send"]>;
  const late: Answer[] = [];
  /** Whether messages from the leader to node 3 are lost, except answers to reads. */
  let isCutOff = false;
  const isDelivered = (...message: Answer): boolean => {
    const [group, , , { kind }] = message;
    if (group !== GROUP || (kind !== "read-bound" && !isCutOff)) return true;
    if (kind !== "read-bound" || late.length > 0) return kind === "read-bound";
    late.push(message);
    return false;
  };
  const group = new SecondGroup(4, [1, 2, 3], {
    ...SMALL,
    transport: (network) => {
      const send = network.send.bind(network);
      return Object.assign(network, {
        send: (...[from, sender, to, message]: Answer): void => {
          const receivers = to.filter((node) => node !== 3 || isDelivered(from, sender, [3], message));
          if (receivers.length > 0) send(from, sender, receivers, message);
        },
      });
    },
  });
  const { cluster } = group;
  /** Reads the state of node 3. The result is missing until the read is answered. */
  const read = (): { result?: unknown } => {
    const answer: { result?: unknown } = {};
    group.replicas.get(3)!.read("linearizable", 0, "count", encodeCbor(null), (error, reply) => {
      answer.result = error?.code ?? decodeCbor(reply.bytes);
    });
    return answer;
  };
  group.awaitLeader().transferTo(1, () => undefined);
  group.until("node 1 leads", () => group.leader() === group.replicas.get(1));
  group.write(20);
  read();
  group.until("an answer is late", () => late.length > 0);
  group.open(4);
  group.change(1, 2, 4);
  group.awaitLeft(3);
  group.open(3);
  group.change(1, 2, 3);
  assertAgree(group, 1, 2, 3);
  isCutOff = true;
  group.write(1);
  const answer = read();
  const [[, sender, , message]] = late as [Answer];
  cluster.time.run(1);
  cluster.network.inject(sender.node, 3, [{ group: GROUP, sender, message }]);
  cluster.time.run(20);
  assert.deepEqual(answer, {}, "node 3 does not have the last write yet");
  isCutOff = false;
  group.until("the read is answered", () => "result" in answer);
  assert.equal(answer.result, 210);
});

it("A replica returns to an idle group although its leader sends few messages, and its checkpoint is slow.", () => {
  let isCheckpointReady = true;
  const group = new SecondGroup(4, [1, 2, 3], {
    ...SMALL,
    // An idle leader sends a message to a silent member every 20 seconds.
    protocol: { electionTimeoutMs: 2_000 },
    transport: (network) => {
      const send = network.send.bind(network);
      return Object.assign(network, {
        send: (...message: Parameters<Transport["send"]>): void => {
          if (message[3].kind !== "snapshot-chunk" || isCheckpointReady) send(...message);
        },
      });
    },
  });
  const { cluster } = group;
  group.awaitLeader().transferTo(1, () => undefined);
  group.until("node 1 leads", () => group.leader() === group.replicas.get(1));
  group.write(20);
  group.open(4);
  group.change(1, 2, 4);
  group.awaitLeft(3);
  cluster.time.run(30_000);
  isCheckpointReady = false;
  let openings = 0;
  cluster.node(3).onUnknownGroup = () => {
    openings += 1;
    group.open(3);
  };
  const leader = group.awaitLeader();
  const { members } = leader.state().membership;
  leader.changeMembers({ ...members, nonVoters: [group.member(3)] }, (error) => assert.equal(error, null));
  // The first request has made the leader take a new checkpoint.
  cluster.time.run(12_000);
  isCheckpointReady = true;
  group.until("node 3 runs the group", () => group.replicas.has(3));
  assert.deepEqual([openings, group.left], [1, [3]], "node 3 never gave up");
});

describe("a new member that is removed while it gets its first snapshot", () => {
  /** Removes node 4 while its first snapshot is arriving. The rest arrives once `resume` is called. */
  const removeEarly = (): { group: SecondGroup; resume: () => void } => {
    let isDelayed = true;
    const group = new SecondGroup(4, [1, 2, 3], {
      ...SHORT_LOG,
      transport: (network) => {
        const send = network.send.bind(network);
        return Object.assign(network, {
          send: (...sent: Parameters<Transport["send"]>): void => {
            const [, , , message] = sent;
            // A chunk without bytes only offers the snapshot.
            if (!isDelayed || message.kind !== "snapshot-chunk" || message.bytes.length === 0) send(...sent);
          },
        });
      },
    });
    group.write(30, 2_000);
    group.open(4);
    const { members } = group.awaitLeader().state().membership;
    group.awaitLeader().changeMembers({ ...members, nonVoters: [group.member(4)] }, (error) => {
      assert.equal(error, null);
    });
    const { host } = group.cluster.node(4);
    group.until("the snapshot is arriving", () => host!.status().arriving.length > 0);
    group.awaitLeader().changeMembers(members, (error) => assert.equal(error, null));
    group.until("node 4 is removed", () => group.leader()?.state().membership.members.nonVoters.length === 0);
    const { role, chosenTo } = group.replicas.get(4)!.state();
    assert.deepEqual([role, chosenTo], ["removed", 0]);
    return { group, resume: () => (isDelayed = false) };
  };

  it("It leaves after the snapshot has arrived, although the snapshot is older than its removal.", () => {
    const { group, resume } = removeEarly();
    resume();
    group.awaitLeft(4);
  });

  it("It leaves if it is restarted before the snapshot has arrived.", () => {
    const { group, resume } = removeEarly();
    group.restart(4);
    group.open(4);
    resume();
    group.cluster.time.run(10_000);
    group.awaitLeft(4);
  });

  it("If its disk has no space for the snapshot, it asks for it more and more rarely. It leaves once there is space.", () => {
    const { group, resume } = removeEarly();
    const { time } = group.cluster;
    const { disk } = group.cluster.node(4);
    let writes = 0;
    disk.fault = ({ kind, path }) => {
      if (kind !== "write" || !path.endsWith(".part")) return null;
      writes += 1;
      return { kind: "full", position: 0 };
    };
    resume();
    time.run(120_000);
    assert.ok(writes > 0);
    writes = 0;
    time.run(60_000);
    assert.equal(writes, 0, "it still asks often");
    assert.deepEqual(group.left, []);
    disk.fault = () => null;
    time.run(60_000);
    group.awaitLeft(4);
  });
});

describe("a group that moved to other nodes", () => {
  it("Its first members cannot begin it anew. One of them can return, although it knows no present member.", () => {
    const group = new SecondGroup(6, [1, 2, 3], SMALL);
    const { cluster } = group;
    group.write(20);
    for (const id of [4, 5, 6]) group.open(id);
    group.change(4, 5, 6);
    for (const id of [1, 2, 3]) group.awaitLeft(id);
    group.write(5);
    for (const id of [4, 5, 6]) cluster.isolate(id);
    for (const id of [1, 2]) group.restart(id);
    for (const id of [1, 2, 3]) group.open(id);
    cluster.time.run(3_000);
    assert.deepEqual([...group.replicas.keys()], [4, 5, 6], "none of the first members runs");
    assert.deepEqual(cluster.node(1).host!.status().fetching, [GROUP]);
    cluster.network.healAll();
    group.change(3, 4, 5);
    group.write(5);
    assertAgree(group, 3, 4, 5);
  });

  it("A first member that was down learns from the present leader that it was removed, and leaves.", () => {
    const group = new SecondGroup(6, [1, 2, 3], SMALL);
    group.write(20);
    for (const id of [4, 5, 6]) group.open(id);
    group.change(1, 2, 4);
    group.awaitLeft(3);
    // Node 2 is down while the group moves away, and does not hear that it was removed.
    group.kill(2);
    group.change(4, 5, 6);
    group.awaitLeft(1);
    group.write(5);
    group.cluster.start(2);
    group.until("node 2 serves", () => group.cluster.node(2).replica !== null);
    group.open(2);
    group.until("node 2 runs its old replica", () => group.replicas.has(2));
    const { ballot } = group.awaitLeader().state();
    group.cluster.time.run(10_000);
    group.awaitLeft(2);
    assert.equal(group.awaitLeader().state().ballot, ballot, "the group was not disturbed");
  });

  it("A first member that was down and has lost its snapshot asks the present leader, and leaves.", () => {
    const group = new SecondGroup(6, [1, 2, 3], SMALL);
    group.write(20);
    for (const id of [4, 5, 6]) group.open(id);
    group.change(1, 2, 4);
    group.awaitLeft(3);
    group.kill(2);
    group.change(4, 5, 6);
    group.awaitLeft(1);
    // The next leader does not know that node 2 was ever a member.
    group.kill(group.awaitLeader().state().leader);
    group.write(5);
    const { disk } = group.cluster.node(2);
    for (const path of group.snapshotFiles(2)) disk.deleteDurably(path);
    group.cluster.start(2);
    group.until("node 2 serves", () => group.cluster.node(2).replica !== null);
    group.open(2);
    group.cluster.time.run(10_000);
    group.awaitLeft(2);
    assert.deepEqual(group.cluster.node(2).host!.status().fetching, []);
  });
});
