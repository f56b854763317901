import assert from "node:assert/strict";
import { encodeCbor } from "@quorate/base";
import { initialMembers, type Replica } from "@quorate/log";
import { compose, SESSION_MACHINE, sessionCommands, sessionResults } from "@quorate/machine";
import { type ClusterOptions, MemoryCluster } from "../memory-cluster.ts";
import { count } from "./group-client.ts";

/** The leader of a group, with a session. */
export class LedGroup {
  readonly replica: Replica;
  /** When each write was answered. */
  readonly answeredMs: number[] = [];
  readonly #cluster: MemoryCluster;
  #session = 0;
  #number = 0;

  constructor(cluster: MemoryCluster, replica: Replica) {
    this.#cluster = cluster;
    this.replica = replica;
    const open = sessionCommands.encodeOpen({ ttlMs: 86_400_000 });
    replica.submit({ session: 0, number: 7 }, 0, SESSION_MACHINE, open, (_error, { bytes }) => {
      this.#session = sessionResults.decodeOpened(bytes).session;
    });
  }

  write(): void {
    this.replica.submit({ session: this.#session, number: ++this.#number }, 0, "count", encodeCbor("x"), (error) => {
      assert.equal(error, null);
      this.answeredMs.push(this.#cluster.time.nowMs);
    });
  }

  /** Returns how long a write takes. */
  timeWrite(): number {
    const { time } = this.#cluster;
    const startMs = time.nowMs;
    this.write();
    time.until("the write is answered", () => this.answeredMs.length === this.#number);
    return time.nowMs - startMs;
  }
}

/** Starts three nodes with three idle groups, which node 1 leads. */
export function leadGroups(options: Partial<ClusterOptions> = {}): { cluster: MemoryCluster; groups: LedGroup[] } {
  const cluster = new MemoryCluster(options);
  cluster.startAll();
  cluster.awaitLeader();
  const replicas = [2, 3, 4].map((group) => {
    const opened: Replica[] = [];
    for (const [id, { host }] of cluster.nodes) {
      const replica = { group, machine: compose([count]), members: initialMembers([1, 2, 3]) };
      host!.open(replica, (_error, own) => (opened[id - 1] = own));
    }
    return opened;
  });
  cluster.time.run(2_000);
  for (const all of replicas)
    all
      .slice(1)
      .find((each) => each.state().openBallot !== 0)
      ?.transferTo(1, assert.ifError);
  cluster.time.run(1_000);
  const groups = replicas.map(([first]) => new LedGroup(cluster, first!));
  cluster.time.run(1_000);
  return { cluster, groups };
}
