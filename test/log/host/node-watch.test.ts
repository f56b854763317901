import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { NodeHeartbeat, PeerMessage, Transport } from "@quorate/log";
import { ENGINE_DEFAULTS, type Sender } from "@quorate/paxos";
import { NodeWatch } from "../../../packages/log/src/host/node-watch.ts";
import { seededRandom } from "../../seeded-random.ts";
import { majorityOf } from "../../paxos/nodes.ts";
import { TestTime } from "../test-time.ts";

/** One process that watches one other node. */
class Watcher {
  readonly sender: Sender;
  readonly sent: NodeHeartbeat[] = [];
  /** The groups that were woken since the last call of `takeWoken`; 0 stands for all groups. */
  readonly #woken = new Set<number>();
  /** By group: the last log time that was reported to its replica because a notice ended. */
  readonly endedMs = new Map<number, number>();
  readonly watch: NodeWatch;
  greetings = 0;

  constructor(time: TestTime, node: number, life: number) {
    this.sender = { node, incarnation: node, life, unit: 0, unitAtStart: 0 };
    const send = (_group: number, _sender: Sender, _to: readonly number[], message: PeerMessage): void => {
      this.sent.push(message as NodeHeartbeat);
    };
    this.watch = new NodeWatch({
      options: {
        clock: time.clock(),
        transport: { send } as Partial<Transport> as Transport,
        protocol: ENGINE_DEFAULTS,
      },
      life,
      replica: (group) => ({
        members: majorityOf(1, 2),
        hearLeader: (_from, { logOffsetMs }, clockMs) => void this.endedMs.set(group, clockMs + logOffsetMs),
      }),
      directory: { nodes: [3 - node], announcementOf: () => null },
      replicas: () => [],
      sender: () => this.sender,
      greet: () => {
        this.greetings++;
      },
      wakeGroup: (group) => this.#woken.add(group),
      wake: () => undefined,
      wakeAll: () => this.#woken.add(0),
    });
  }

  /** Begins or ends (with ballot 0) to lead a group. */
  lead(group: number, ballot: number, membersSlot: number = 0): void {
    this.watch.setOwnNotice({ group, ballot, openedTo: 7, logOffsetMs: 0, membersSlot });
  }

  /** Runs turns until the next heartbeat is sent, and returns it. */
  beat(time: TestTime): NodeHeartbeat {
    time.run(ENGINE_DEFAULTS.heartbeatMs);
    this.watch.begin(time.nowMs, 0);
    this.watch.send(time.nowMs);
    return this.sent.at(-1)!;
  }

  takeWoken(): readonly number[] {
    const woken = [...this.#woken].sort((one, other) => one - other);
    this.#woken.clear();
    return woken;
  }

  /** The ballots in which the other node says that it leads, by group. */
  get heard(): ReadonlyMap<number, number> {
    const notices = [...this.watch.all()].flatMap((process) => [...process.notices.values()]);
    return new Map(notices.map(({ group, ballot }) => [group, ballot]));
  }
}

/** Exchanges heartbeats without loss until both sides have all notices, and returns what `to` has heard. */
function heardAfter(time: TestTime, from: Watcher, to: Watcher): ReadonlyMap<number, number> {
  for (let round = 0; round < 8; round++) exchange(time, from, to);
  return to.heard;
}

function exchange(time: TestTime, one: Watcher, other: Watcher): void {
  one.watch.receive(other.sender, other.beat(time));
  other.watch.receive(one.sender, one.beat(time));
}

describe("heartbeats between nodes", () => {
  it("The leader of an old log is ignored once its group was created anew, whenever its notice arrives.", () => {
    const time = new TestTime();
    const [leader, other] = [new Watcher(time, 1, 101), new Watcher(time, 2, 102)];
    leader.lead(2, 9);
    heardAfter(time, leader, other);
    other.watch.supersede(2, 1_000);
    other.watch.supersede(3, 1_000);
    other.watch.supersede(4, 5);
    for (const group of [3, 4]) leader.lead(group, 9);
    heardAfter(time, leader, other);
    assert.deepEqual([other.watch.leaders(), other.watch.leaderOf(2)], [new Map([[4, 1]]), undefined]);
  });

  it("Notices arrive completely if half of the heartbeats are lost, repeated or reordered.", () => {
    const random = seededRandom(7);
    const time = new TestTime();
    const leader = new Watcher(time, 1, 101);
    const other = new Watcher(time, 2, 102);
    const expected = new Map<number, number>();
    for (let round = 1; round <= 200; round++) {
      for (let change = 0; change < 15; change++) {
        const group = 1 + Math.floor(random() * 3_000);
        const ballot = random() < 0.3 ? 0 : round;
        leader.lead(group, ballot);
        if (ballot === 0) expected.delete(group);
        else expected.set(group, ballot);
      }
      for (const [from, to] of [
        [leader, other],
        [other, leader],
      ] as const) {
        const latest = from.beat(time);
        const choice = random();
        if (choice > 0.5) to.watch.receive(from.sender, latest);
        else if (choice > 0.25) to.watch.receive(from.sender, from.sent[Math.floor(random() * from.sent.length)]!);
      }
    }
    assert.ok(expected.size > 1_024, "the notices do not fit into one heartbeat");
    assert.deepEqual(heardAfter(time, leader, other), expected);
  });

  it("Notices end with the process that made them.", () => {
    const time = new TestTime();
    const [leader, other] = [new Watcher(time, 1, 101), new Watcher(time, 2, 102)];
    leader.lead(2, 5);
    heardAfter(time, leader, other);
    const next = new Watcher(time, 1, 103);
    assert.deepEqual(heardAfter(time, next, other), new Map());
    next.lead(1, 9);
    assert.deepEqual(heardAfter(time, next, other), new Map([[1, 9]]));
  });

  it("A new process gets all notices.", () => {
    const time = new TestTime();
    const leader = new Watcher(time, 1, 101);
    leader.lead(2, 5);
    heardAfter(time, leader, new Watcher(time, 2, 102));
    assert.deepEqual(heardAfter(time, leader, new Watcher(time, 2, 104)), new Map([[2, 5]]));
  });

  it("A group is woken only if a notice for it has changed.", () => {
    const time = new TestTime();
    const [leader, other] = [new Watcher(time, 1, 101), new Watcher(time, 2, 102)];
    leader.lead(2, 5);
    heardAfter(time, leader, other);
    other.takeWoken();
    heardAfter(time, leader, other);
    assert.deepEqual(other.takeWoken(), []);
    leader.lead(3, 6);
    heardAfter(time, leader, other);
    assert.deepEqual(other.takeWoken(), [3]);
    leader.lead(2, 0);
    heardAfter(time, leader, other);
    assert.deepEqual(other.takeWoken(), [2]);
    leader.lead(3, 6, 9);
    heardAfter(time, leader, other);
    assert.deepEqual(other.takeWoken(), [3]);
  });

  it("All groups are woken if the other node falls silent, returns or starts again.", () => {
    const time = new TestTime();
    const [one, other] = [new Watcher(time, 1, 101), new Watcher(time, 2, 102)];
    heardAfter(time, one, other);
    assert.deepEqual(other.takeWoken(), [0]);
    let silentTurns = 0;
    for (let turn = 0; turn < 12; turn++) {
      time.run(ENGINE_DEFAULTS.heartbeatMs);
      if (other.watch.begin(time.nowMs, 0)) silentTurns += 1;
    }
    assert.equal(silentTurns, 1);
    exchange(time, one, other);
    assert.deepEqual(other.takeWoken(), [0]);
    const next = new Watcher(time, 1, 103);
    exchange(time, next, other);
    assert.deepEqual(other.takeWoken(), [0]);
    other.watch.receive(one.sender, one.beat(time));
    assert.deepEqual(other.takeWoken(), [], "a late message of the ended process changes nothing");
  });

  it("A process is heard again if the one that replaced it has ended.", () => {
    const time = new TestTime();
    const [first, second, other] = [new Watcher(time, 1, 101), new Watcher(time, 1, 103), new Watcher(time, 2, 102)];
    first.lead(2, 5);
    heardAfter(time, first, other);
    heardAfter(time, second, other);
    // Both processes may run for a while if the node got a new disk.
    assert.deepEqual(heardAfter(time, first, other), new Map([[2, 5]]));
  });

  it("A stall of the event loop does not make other nodes silent.", () => {
    const time = new TestTime();
    const [one, other] = [new Watcher(time, 1, 101), new Watcher(time, 2, 102)];
    heardAfter(time, one, other);
    const isAlive = (): boolean => [...other.watch.all()][0]!.isAlive;
    time.run(2_000);
    assert.equal(other.watch.begin(time.nowMs, 2_000), true, "all groups must learn of the stall");
    assert.equal(isAlive(), true);
    time.run(40);
    assert.equal(other.watch.begin(time.nowMs, 40), false);
    assert.equal(isAlive(), true);
  });

  it("The replica gets the log time that a leader had reached when its notice ended.", () => {
    const time = new TestTime();
    const [leader, other] = [new Watcher(time, 1, 101), new Watcher(time, 2, 102)];
    leader.lead(2, 5);
    leader.lead(3, 5);
    heardAfter(time, leader, other);
    const { clockMs } = leader.sent.at(-1)!;
    leader.lead(2, 0);
    exchange(time, leader, other);
    assert.deepEqual([...other.endedMs], [[2, clockMs]]);
    const lastClockMs = leader.sent.at(-1)!.clockMs;
    exchange(time, new Watcher(time, 1, 103), other);
    assert.deepEqual(other.endedMs.get(3), lastClockMs);
  });

  it("A leader knows when the other node has confirmed its notice.", () => {
    const time = new TestTime();
    const [leader, other] = [new Watcher(time, 1, 101), new Watcher(time, 2, 102)];
    const confirmed = (): number => [...leader.watch.all()][0]!.confirmedBallot(2);
    heardAfter(time, leader, other);
    assert.equal(confirmed(), 0);
    leader.lead(2, 5);
    assert.equal(confirmed(), 0);
    heardAfter(time, leader, other);
    assert.equal(confirmed(), 5);
    leader.lead(2, 5, 9);
    assert.equal(confirmed(), 0, "the other node does not know the new membership");
    heardAfter(time, leader, other);
    assert.equal(confirmed(), 5);
  });
});

describe("a watch of one other node", () => {
  function createPair() {
    const time = new TestTime();
    return { time, one: new Watcher(time, 1, 101), other: new Watcher(time, 2, 102) };
  }

  it("Takes no notices from a heartbeat that is old, repeated, or lacks earlier changes.", () => {
    const { time, one, other } = createPair();
    const [older, newer] = [5, 6].map((ballot) => (other.lead(1, ballot), other.beat(time)));
    one.watch.receive(other.sender, newer!);
    one.takeWoken();
    for (const message of [older!, newer!, { ...older!, base: 3, version: 4 }])
      one.watch.receive(other.sender, message);
    assert.deepEqual([one.heard.get(1), one.takeWoken()], [6, []]);
  });

  it("Has a new version after a heartbeat, a suspicion, or a stall of more than an election timeout.", () => {
    const { time, one, other } = createPair();
    const { watch } = one;
    const changes = (act: () => unknown): boolean => {
      const { version } = watch;
      act();
      return watch.version !== version;
    };
    assert.deepEqual(
      [0, 300, 301].map((stalledMs) => changes(() => watch.begin(1_000, stalledMs))),
      [false, false, true],
    );
    assert.ok(changes(() => watch.receive(other.sender, other.beat(time))));
    assert.ok(changes(() => watch.suspect(2)));
  });

  it("Names no leader for a notice that has ended, and this node for its higher ballot.", () => {
    const { time, one, other } = createPair();
    one.lead(1, 6);
    other.lead(1, 5);
    one.lead(2, 6);
    one.lead(2, 0);
    exchange(time, one, other);
    assert.deepEqual([...one.watch.leaders()], [[1, 1]]);
  });
});
