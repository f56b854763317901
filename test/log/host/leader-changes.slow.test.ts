import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Clock } from "@quorate/base";
import type { Replica } from "@quorate/log";
import type { Members } from "@quorate/paxos";
import { MachineClocks } from "../../../sim/src/world/machine-clocks.ts";
import { Process } from "../../../sim/src/world/process.ts";
import { seededRandom } from "../../seeded-random.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import type { TestClient } from "../test-client.ts";
import type { TestTime } from "../test-time.ts";

const TTL_MS = 10_000;
/** How much faster or slower than real time the clocks of the nodes run, at most. */
const DRIFT = 0.01;
/** The longest time without a leader in one change, in milliseconds. */
const ELECTIONS_MS_MAX = 5_000;
/** How long a new process needs to start and to receive the leadership notices of the others. */
const HEARD_MS = 300;
/** The least time for which a paused leader is stopped. An election timeout that has grown after a fault may be longer. */
const PAUSE_MS = 4_000;

/** The processes of the nodes. Each machine has clocks with a start and a rate of their own. */
class Machines {
  readonly #clocks = new Map<number, MachineClocks>();
  readonly #processes = new Map<number, Process>();

  readonly clock = (time: TestTime, node: number, isAlive: () => boolean): Clock => {
    const clocks = this.#clocks.get(node) ?? new MachineClocks(time, 1 + DRIFT * (2 - node), 1e6 * node);
    const process = new Process(time, clocks);
    this.#clocks.set(node, clocks);
    this.#processes.set(node, process);
    const whileAlive = (run: () => void) => (): void => {
      if (isAlive()) run();
    };
    const { clock } = process;
    return {
      ...clock,
      after: (ms, run) => clock.after(ms, whileAlive(run)),
      endOfTurn: (run) => clock.endOfTurn(whileAlive(run)),
    };
  };

  /** Stops the process of a node until the returned function is called, while its clocks go on. */
  pause(node: number): () => void {
    const process = this.#processes.get(node)!;
    process.stop();
    return () => process.resume();
  }
}

/** Repeats a request to the present leader until `isDone`, because a leader may refuse it. */
function ask(cluster: MemoryCluster, what: string, request: (leader: Replica) => void, isDone: () => boolean): void {
  for (let tries = 0; !isDone(); tries++) {
    assert.ok(tries < 100, what);
    request(cluster.node(cluster.awaitLeader()).replica!);
    cluster.time.run(50);
  }
}

function changeMembers(cluster: MemoryCluster, members: Members): void {
  const nodesOf = ({ voters }: Members): string => voters.map(({ node }) => node).join();
  ask(
    cluster,
    `the voters become ${nodesOf(members)}`,
    (leader) => leader.changeMembers(members, () => undefined),
    () => nodesOf(cluster.node(cluster.awaitLeader()).replica!.state().membership.members) === nodesOf(members),
  );
}

type Change = (cluster: MemoryCluster, leader: number, machines: Machines) => void;

/** Ways to end a leadership. Afterwards another leader is open, and all processes run. */
const CHANGES: Readonly<Record<string, Change>> = {
  "is killed and starts again": (cluster, leader) => {
    cluster.kill(leader);
    cluster.awaitLeader(leader);
    cluster.start(leader);
  },
  "is cut off and returns": (cluster, leader) => {
    cluster.isolate(leader);
    cluster.awaitLeader(leader);
    cluster.time.run(1_000);
    cluster.network.healAll();
  },
  "is paused and resumes": (cluster, leader, machines) => {
    const resumesMs = cluster.time.nowMs + PAUSE_MS;
    const resume = machines.pause(leader);
    cluster.awaitLeader(leader);
    cluster.time.run(Math.max(0, resumesMs - cluster.time.nowMs));
    resume();
  },
  "hands over": (cluster, leader) => {
    const next = (leader % 3) + 1;
    ask(
      cluster,
      "the leader hands over",
      (replica) => replica.transferTo(next, () => undefined),
      () => cluster.leader() === next,
    );
  },
  "is restarted, and the other nodes after it": (cluster, leader) => {
    for (const id of [leader, (leader % 3) + 1, ((leader + 1) % 3) + 1]) {
      cluster.kill(id);
      cluster.awaitLeader(id);
      cluster.start(id);
      // The new process must hear the leader's log time before that one may be restarted, too.
      cluster.time.run(HEARD_MS);
    }
  },
  "is removed and added again": (cluster, leader) => {
    const { members } = cluster.node(leader).replica!.state().membership;
    changeMembers(cluster, { ...members, voters: members.voters.filter(({ node }) => node !== leader) });
    cluster.awaitLeader(leader);
    changeMembers(cluster, members);
  },
};

/** Runs until the session's word is gone, and changes the leader all the time. Returns the changes. */
function changeUntilEnd(cluster: MemoryCluster, change: () => void, random: () => number): number {
  const endMs = cluster.time.nowMs + 10 * TTL_MS;
  for (let changes = 0; ; changes++) {
    const untilMs = cluster.time.nowMs + 1_000 + 4_000 * random();
    while (cluster.time.nowMs < untilMs) {
      if (!cluster.words(cluster.awaitLeader()).includes("owned")) return changes;
      cluster.time.run(50);
    }
    assert.ok(cluster.time.nowMs < endMs, "the session does not end");
    change();
  }
}

/** Renews the session for some time, with a change of the leader before each renewal. */
function keepAlive(client: TestClient, cluster: MemoryCluster, change: () => void, random: () => number): void {
  for (let count = 0; count < 4; count++) {
    cluster.time.run(5_000 * random());
    change();
    client.renew();
  }
}

function clusterOf(machines: Machines, seed: number): MemoryCluster {
  const cluster = new MemoryCluster({
    seed,
    limits: { tickMs: 25 },
    clock: machines.clock,
  });
  cluster.startAll();
  cluster.awaitLeader();
  return cluster;
}

/**
 * Returns how long a session lived after its last renewal, and how often the leader changed in that
 * time.
 */
function lifeAfterRenewal(
  cluster: MemoryCluster,
  machines: Machines,
  changes: readonly Change[],
  seed: number,
): { readonly sinceSentMs: number; readonly sinceAnswerMs: number; readonly changes: number } {
  const random = seededRandom(seed);
  const change = (): void => {
    changes[Math.floor(random() * changes.length)]!(cluster, cluster.awaitLeader(), machines);
  };
  const client = cluster.client(TTL_MS).open();
  client.appended("owned", "own");
  keepAlive(client, cluster, change, random);
  const sentMs = cluster.time.nowMs;
  client.renew();
  const answerMs = cluster.time.nowMs;
  const count = changeUntilEnd(cluster, change, random);
  const endMs = cluster.time.nowMs;
  return { sinceSentMs: endMs - sentMs, sinceAnswerMs: endMs - answerMs, changes: count };
}

describe("a session of 10 s on clocks that differ by 1 %, while the leader changes every 1 to 5 s", () => {
  for (const [name, change] of [...Object.entries(CHANGES), ["ends in any of these ways", null] as const]) {
    it(`Ends neither early nor late if the leader ${name}.`, () => {
      for (let seed = 1; seed <= 3; seed++) {
        const machines = new Machines();
        const cluster = clusterOf(machines, seed);
        const life = lifeAfterRenewal(cluster, machines, change === null ? Object.values(CHANGES) : [change], seed);
        const shown = `seed ${seed}: ${JSON.stringify(life)}`;
        assert.ok(life.sinceSentMs >= TTL_MS * (1 - DRIFT), shown);
        assert.ok(life.sinceAnswerMs <= TTL_MS * (1 + 2 * DRIFT) + 100 + life.changes * ELECTIONS_MS_MAX, shown);
        assert.ok(life.changes > 0, shown);
      }
    });
  }

  it("Ends at most 10 s after a restart of all nodes at once, and not early.", () => {
    const machines = new Machines();
    const cluster = clusterOf(machines, 1);
    const client = cluster.client(TTL_MS).open();
    client.appended("owned", "own");
    const renewedMs = cluster.time.nowMs;
    cluster.time.run(TTL_MS / 2);
    for (const id of cluster.nodes.keys()) cluster.kill(id);
    cluster.startAll();
    cluster.awaitLeader();
    const restartedMs = cluster.time.nowMs;
    changeUntilEnd(cluster, () => undefined, seededRandom(1));
    assert.ok(cluster.time.nowMs - renewedMs >= TTL_MS * (1 - DRIFT));
    assert.ok(cluster.time.nowMs - restartedMs <= TTL_MS * (1 + DRIFT) + 100);
  });
});
