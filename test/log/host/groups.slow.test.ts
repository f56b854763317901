import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { encodeCbor, type QuorateError } from "@quorate/base";
import { FIRST_TIMELINE, type HostOptions, initialMembers, type MemoryDisk, type Replica } from "@quorate/log";
import { compose, SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { ballotOf, encodeMembers, ENGINE_DEFAULTS } from "@quorate/paxos";
import type { GroupReplica } from "../../../packages/log/src/replica/group-replica.ts";
import { entryBytesMax } from "../../../packages/log/src/wal/limits.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { Turns } from "../turns.ts";
import { breakDisk, errorOf, mendDisk, senderOf } from "./fakes.ts";
import { count, GroupClient } from "./group-client.ts";
import { LoneHost, optionsOf } from "./lone-host.ts";

const NODES = [1, 2, 3];
const GROUPS = 60;

/** Opens the groups 2 to `GROUPS` on all nodes, and returns the replicas of all groups, by group. */
function openGroups(cluster: MemoryCluster): ReadonlyMap<number, readonly Replica[]> {
  const replicas = new Map<number, Replica[]>([[1, [...cluster.replicas]]]);
  for (let group = 2; group <= GROUPS; group++) {
    const opened: Replica[] = [];
    replicas.set(group, opened);
    for (const id of NODES) {
      const options = { group, machine: compose([count]), members: initialMembers(NODES) };
      cluster.node(id).host!.open(options, (error, replica) => {
        assert.equal(error, null);
        opened.push(replica);
      });
    }
  }
  cluster.time.until("every group has a leader that takes commands", () =>
    [...replicas.values()].every((group) => group.some((replica) => isOpen(replica))),
  );
  return replicas;
}

function isOpen(replica: Replica): boolean {
  const { openBallot, versions } = replica.state();
  return openBallot !== 0 && versions.size > 0;
}

function manyGroups(tickMs: number): {
  readonly cluster: MemoryCluster;
  readonly replicas: ReadonlyMap<number, readonly Replica[]>;
} {
  const cluster = new MemoryCluster({ machine: () => compose([count]), frameMs: 0.1, syncMs: 0.2, limits: { tickMs } });
  cluster.startAll();
  cluster.awaitLeader();
  return { cluster, replicas: openGroups(cluster) };
}

/** Opens a session in a group. This is the simplest command that every group accepts. */
function openSession(leader: Replica, ttlMs: number, done: (error: QuorateError | null) => void): void {
  leader.submit({ session: 0, number: 1 }, 0, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs }), done);
}

describe("a host with 60 groups", () => {
  it("A write to one group visits no other group.", () => {
    const { cluster, replicas } = manyGroups(10);
    const client = new GroupClient(cluster, () => replicas.get(7)!);
    const visitsWithin = (run: () => void): number => {
      const visits = (): number => NODES.reduce((sum, id) => sum + cluster.node(id).host!.status().groupVisits, 0);
      const before = visits();
      run();
      return visits() - before;
    };
    const beganMs = cluster.time.nowMs;
    const busy = visitsWithin(() => {
      for (let write = 0; write < 200; write++) client.write(10);
    });
    const idle = visitsWithin(() => cluster.time.run(cluster.time.nowMs - beganMs));
    const each = (busy - idle) / 200;
    assert.ok(each > 2 && each < 15, `a write caused ${each} visits`);
  });

  it("Every input is handled at once, and not only at the next tick.", () => {
    // Input that does not wake its group would wait for up to 40 ms.
    const { cluster, replicas } = manyGroups(40);
    const { time } = cluster;
    const expectSoon = (what: string, begin: (done: (error: QuorateError | null) => void) => void): void => {
      const errors: (QuorateError | null)[] = [];
      begin((error) => errors.push(error));
      time.until(what, () => errors.length > 0, 5);
      assert.equal(errors[0], null, what);
      // Spread the inputs over the time between two ticks.
      time.run(7.3);
    };
    for (const [group, members] of replicas) {
      const leader = members.find(isOpen)!;
      const follower = members.find((replica) => !isOpen(replica))!;
      expectSoon(`a write to group ${group}`, (done) => openSession(leader, 60_000, done));
      if (group % 10 !== 0) continue;
      for (const replica of [leader, follower]) {
        for (const level of ["linearizable", "lease", "session", "stale"] as const)
          expectSoon(`a ${level} read`, (done) => replica.read(level, 0, "count", encodeCbor(null), done));
        expectSoon("a snapshot", (done) => replica.snapshot(0, 0, 0, done));
      }
      expectSoon("a change of members", (done) => leader.changeMembers(leader.state().membership.members, done));
      expectSoon("an activation", (done) => leader.activate(false, done));
      expectSoon("a transfer", (done) => leader.transferTo(follower.state().leader === 1 ? 2 : 1, done));
      time.until("another node leads", () => !isOpen(leader) && members.some(isOpen), 5);
    }
  });

  it("Idle groups end sessions in time, and elect new leaders.", () => {
    const { cluster, replicas } = manyGroups(10);
    let opened = 0;
    for (const members of replicas.values()) openSession(members.find(isOpen)!, 1_000, () => opened++);
    cluster.time.until("every group has a session", () => opened === GROUPS);
    const revisions = new Map([...replicas].map(([group, [first]]) => [group, first!.state().revision]));
    cluster.time.run(1_100);
    for (const [group, members] of replicas) {
      for (const replica of members)
        assert.ok(replica.state().revision > revisions.get(group)!, `a session of group ${group} did not end`);
    }
    const led = [...replicas.values()].filter((members) => isOpen(members[0]!));
    cluster.kill(1);
    cluster.time.until("every group has a leader again", () =>
      [...replicas.values()].every((members) => members.slice(1).some(isOpen)),
    );
    assert.ok(led.length > 0, "the node that died led no group");
  });
});

describe("opening a group", () => {
  const stranger = { node: 2, incarnation: 200, zone: 0 };
  /** Node 1 and a node that never answers. */
  const pair = { ...initialMembers([1]), nonVoters: [stranger] };
  const snapshotsOf = (disk: MemoryDisk) => disk.paths().filter((path) => path.startsWith("snapshot/2-"));

  /** Returns a new process on a folder in which group 2 has a checkpoint. */
  function restartWithCheckpoint(members = initialMembers([]), meanwhile?: (disk: MemoryDisk) => void) {
    const first = new LoneHost();
    const slot = first.checkpoint(first.open(2, { members }));
    first.clock.advance(300);
    const node = first.restart(meanwhile);
    node.clock.run();
    return { node, slot };
  }
  const damageSnapshot = (disk: MemoryDisk) =>
    disk.flipBit(snapshotsOf(disk)[0]!, disk.bytes(snapshotsOf(disk)[0]!).length - 20, 1);
  const loseSnapshot = (disk: MemoryDisk) => disk.deleteDurably(snapshotsOf(disk)[0]!);

  it("Is refused for an invalid id, and for a group that is open.", () => {
    const node = new LoneHost();
    node.open(1);
    for (const group of [1, 0, 2.5]) assert.throws(() => node.open(group), { code: "BAD_OPTION" });
    assert.deepEqual([node.host.status().groups, node.failures], [[1], []]);
  });

  it("Needs the incarnation of each member that has not formed the cluster.", () => {
    const node = new LoneHost();
    assert.throws(() => node.open(2, { members: initialMembers([1, 2]) }), { code: "BAD_OPTION", detail: { node: 2 } });
    const { voters, nonVoters } = node.open(2, { members: pair }).state().membership.members;
    assert.deepEqual(
      [voters, nonVoters],
      [[{ node: 1, incarnation: node.host.status().incarnation, zone: 0 }], [stranger]],
    );
  });

  it("Fails if no other member can replace its snapshot, and leaves the node running.", () => {
    for (const [spoil, message] of [
      [damageSnapshot, /the snapshot is damaged/u],
      [loseSnapshot, /the file is missing/u],
    ] as const) {
      const { node } = restartWithCheckpoint(undefined, spoil);
      for (let attempt = 0; attempt < 2; attempt++) assert.throws(() => node.open(2), { code: "LOG_CORRUPT", message });
      assert.deepEqual([node.host.status().failedGroups.map(({ group }) => group), node.failures], [[2], []]);
    }
  });

  it("Asks the other members for a snapshot that is damaged or missing.", () => {
    for (const spoil of [damageSnapshot, loseSnapshot]) {
      const { node, slot } = restartWithCheckpoint(pair, spoil);
      const outcomes = node.tryOpen(2, { members: pair });
      node.clock.advance(310);
      assert.deepEqual([outcomes, node.host.status().fetching], [[], [2]]);
      assert.deepEqual(
        node.sent.filter(({ group }) => group === 2).map(({ to, message }) => [to, message]),
        [[[2], { kind: "snapshot-wanted", slot, position: 0 }]],
      );
    }
  });

  it("Needs another member if its log has lost records.", () => {
    for (const members of [initialMembers([]), pair]) {
      const first = new LoneHost();
      first.open(2, { members });
      first.clock.advance(300);
      first.disk.kill();
      const segment = first.disk.paths().find((path) => path.startsWith("wal/"))!;
      first.disk.flipBit(segment, 2 * 4_096 + 64, 1);
      const clock = new Turns();
      const node = new LoneHost({ seed: 2 }, clock, first.disk.copy(clock.later));
      const [outcome] = node.tryOpen(2, { members });
      assert.notDeepEqual(node.host.status().faults, []);
      assert.equal((outcome as QuorateError).code, members === pair ? undefined : "LOG_CORRUPT");
    }
  });

  it("Begins anew above an old log, whose replica leaves, and whose leader it ignores.", () => {
    const node = new LoneHost();
    const members = { ...pair, voters: [...pair.voters, stranger], nonVoters: [] };
    node.open(2, { members });
    assert.equal(node.host.supersede(2, 1_000), true);
    node.clock.advance(10);
    const replica = node.open(2, { members, emptyAt: 1_000 });
    assert.deepEqual([replica.state().chosenTo, node.host.supersede(2, 1_000)], [1_000, false]);
    const leaderAfter = (startSlot: number): number => {
      const slots = { startSlot, ackFrom: startSlot, ackTo: startSlot - 1, chosenTo: startSlot - 1 };
      node.hear(senderOf(3), 2, { kind: "heartbeat", ballot: ballotOf(9, 3), round: 1, ...slots } as never);
      return replica.state().leader;
    };
    assert.deepEqual([leaderAfter(1), leaderAfter(1_001)], [0, 3]);
  });

  it("Stops the node if the disk fails.", () => {
    const { node } = restartWithCheckpoint();
    breakDisk(node.disk, "open", "snapshot/", "full");
    assert.throws(() => node.open(2), { code: "DISK_FULL" });
    assert.deepEqual(node.failureCodes, ["DISK_FULL"]);
  });

  it("Is refused if the host closes while it reads the snapshot.", () => {
    const { node } = restartWithCheckpoint();
    node.disk.fault = ({ kind }) => (kind === "read" && node.host.close(() => undefined), null);
    assert.throws(() => node.open(2), { code: "CLOSED" });
  });

  it("Writes an empty snapshot where a failover has lost the group, and waits for space to do so.", () => {
    const node = new LoneHost();
    node.clock.run();
    const voters = [{ node: 1, incarnation: node.host.status().incarnation }];
    const start = { revision: 0, isLossy: true, lockPauseMs: null };
    const takeover = { start, participants: voters, groups: [{ group: 2, voters, end: null, emptyAt: 30 }] };
    node.clock.finish((done) => node.host.timelines!.enter({ ...FIRST_TIMELINE, number: 1, id: 7, takeover }, done));
    assert.deepEqual(node.take("announcement").at(-1)!.timeline, { number: 1, id: 7, isOpen: true });
    breakDisk(node.disk, "create", "snapshot/", "full");
    const outcomes = node.tryOpen(2);
    assert.deepEqual(outcomes, []);
    mendDisk(node.disk);
    node.clock.advance(1_100);
    const { appliedTo, membership } = (outcomes[0] as Replica).state();
    assert.deepEqual([appliedTo > 30, membership.members.timeline], [true, 1]);
  });
});

describe("a replica that is removed", () => {
  const ballot = ballotOf(1, 2);
  const others = { ...initialMembers([]), voters: [{ node: 2, incarnation: 200, zone: 0 }] };
  const members = { ...others, nonVoters: initialMembers([1]).voters };

  /** Opens group 2, and lets its only voter confirm that it has removed this node in slot 1. */
  function remove(leavesWhenRemoved: boolean, own: Partial<HostOptions> = {}, waitMs = 700) {
    const node = new LoneHost(own);
    const left: number[] = [];
    const options = { members, leavesWhenRemoved, onLeft: () => left.push(2) };
    const replica = node.open(2, options);
    const change = {
      slot: 1,
      ballot,
      origin: ballot,
      anchored: true,
      kind: "members",
      bytes: encodeMembers(others),
    } as const;
    node.hear(senderOf(2), 2, { kind: "learn", entries: [change], floors: [ballot], chosenTo: 1 });
    node.hear(senderOf(2), 2, { kind: "pre-vote-answer", ballot: 0, granted: false, promised: ballot, chosenTo: 1 });
    node.clock.advance(waitMs);
    return { node, replica, left, options, change };
  }

  it("Keeps running by default.", () => {
    const { node, replica, left } = remove(false);
    assert.deepEqual([replica.state().role, node.host.status().groups, left], ["removed", [2], []]);
  });

  it("Leaves if it should, and then waits 10 s for a sign that it is a member again.", () => {
    const { node, replica, left, options } = remove(true);
    assert.deepEqual([replica.state().error?.code, node.host.status().groups, left], ["CLOSED", [], [2]]);
    assert.deepEqual(
      [node.host.storedGroups(), node.host.timelines!.describeLeft()],
      [[{ group: 2, hasLeft: true }], [{ group: 2, slot: 1 }]],
    );
    const outcomes = node.tryOpen(2, options);
    node.clock.advance(10_020);
    assert.deepEqual([(outcomes[0] as QuorateError).code, left, node.take("snapshot-wanted")], ["CLOSED", [2, 2], []]);
  });

  it("Needs a snapshot above the slot at which it has left.", () => {
    const { node, options } = remove(true);
    node.tryOpen(2, options);
    node.hear(senderOf(2), 2, { kind: "prepare", ballot, slotFrom: 3, chosenTo: 2 });
    node.clock.advance(310);
    assert.deepEqual(
      node.take("snapshot-wanted").map(({ slot }) => slot),
      [2],
    );
  });

  it("Stays if it becomes a member again in the turn in which it would leave.", () => {
    const { node, replica, left, change } = remove(
      true,
      { protocol: { ...ENGINE_DEFAULTS, electionTimeoutMs: 305 } },
      306,
    );
    const nonVoters = [{ node: 1, incarnation: node.host.status().incarnation, zone: 0 }];
    const entries = [{ ...change, slot: 2, bytes: encodeMembers({ ...others, nonVoters }) }];
    node.hear(senderOf(2), 2, { kind: "learn", entries, floors: [ballot], chosenTo: 2 });
    assert.deepEqual([replica.state().error, node.host.status().groups, left], [null, [2], []]);
  });

  it("Leaves only once its peers no longer need it, and neither during a failover nor after it has failed.", () => {
    for (const meanwhile of ["nothing", "failover", "failure"]) {
      const { node, replica, left } = remove(true, {}, 0);
      let mayLeave = false;
      Object.defineProperty(replica, "mayLeave", { get: () => mayLeave });
      node.clock.advance(700);
      assert.deepEqual(left, []);
      if (meanwhile === "failover")
        node.clock.finish((done) => node.host.timelines!.enter({ ...FIRST_TIMELINE, number: 1, isOpen: false }, done));
      if (meanwhile === "failure") (replica as GroupReplica).end(errorOf("LOG_CORRUPT"));
      mayLeave = true;
      node.clock.advance(20);
      assert.deepEqual(left, meanwhile === "nothing" ? [2] : [], meanwhile);
    }
  });
});

it("A group whose log has records but no snapshot has not left, and starts only if its entries fit the limits.", () => {
  const ballot = ballotOf(1, 2);
  const members = { ...initialMembers([1]), voters: [{ node: 2, incarnation: 200, zone: 0 }] };
  const { walLimits } = optionsOf();
  const lower = { ...walLimits, unitBytesMax: walLimits.unitBytesMax / 2 };
  const restartWith = (bytes: number): LoneHost => {
    const node = new LoneHost();
    node.open(2, { members });
    const entries = [
      { slot: 1, ballot, origin: ballot, anchored: true, kind: "batch", bytes: new Uint8Array(bytes) },
    ] as const;
    node.hear(senderOf(2), 2, { kind: "accept", ballot, startSlot: 1, entries, ackFrom: 1, ackTo: 0 });
    assert.deepEqual(node.host.storedGroups(), [{ group: 2, hasLeft: false }]);
    return node.restart(undefined, { walLimits: lower });
  };
  restartWith(entryBytesMax(lower)).open(2, { members });
  assert.throws(() => restartWith(entryBytesMax(lower) + 1).open(2, { members }), { code: "BAD_OPTION" });
});
