/**
 * The small world: nodes from `assembleNode` whose hosts share logs in memory, without Paxos, WAL or snapshot files.
 * Clients, client ports, relays, transactions, moves, runs and state machines are the production code.
 *
 * This file connects those hosts, and has the faults of their logs. Each does only what a real log could do.
 */
import type { HostOptions } from "@quorate/log";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import { hashText, keyedFraction, Purpose } from "../../../sim/src/world/facts/keyed-random.ts";
import {
  type ClusterOptions,
  VirtualCluster,
  type VirtualNode,
  type VirtualWorld,
} from "../../cluster/virtual-cluster.ts";
import { MemoryHost } from "./memory-host.ts";
import type { Saved } from "./memory-store.ts";
import { SharedLog } from "./shared-log.ts";

/** A relay notices a lost message at the latest when its link has been silent for a second. */
const RELAY_RECOVERY_MS = 1_400;

const NO_NOISE = {
  loss: 0,
  duplication: 0,
  delayMs: 0,
  reorderMs: 0,
  shutFraction: 0,
  flapIntervalMs: 1,
  damagedFraction: 0,
};
const NOISES = { duplication: { duplication: 0.7 }, reordering: { reorderMs: 2 }, loss: { loss: 0.2 } };

interface Machine {
  host: MemoryHost | null;
  readonly saved: Map<number, Saved>;
  /** The requests that have arrived at its replicas. */
  requestCount: number;
}

export class SmallWorld {
  readonly cluster: VirtualCluster;
  /** When the last fault of a log or a link ends. */
  troubledUntilMs = -Infinity;
  /** Whether a message between nodes may have been lost, such as the end of a relayed connection. */
  mayHaveLostRelays = false;
  hasChangedLeader = false;
  readonly #world: VirtualWorld;
  readonly #agesMs: readonly number[];
  readonly #logs = new Map<number, SharedLog>();
  /** By the index of the node. */
  readonly #machines: readonly Machine[];
  #refusals = { untilMs: -Infinity, share: 0 };

  /** @param agesMs - the first log time of each keyed group. */
  constructor(world: VirtualWorld, options: ClusterOptions, agesMs: readonly number[] = []) {
    this.#world = world;
    this.#agesMs = agesMs;
    const hooks = { ...options.hooks, createHost: (host: HostOptions) => this.#createHost(host) };
    this.cluster = new VirtualCluster(world, { ...options, hooks, setup: { ...options.setup, wire: false } });
    this.#machines = this.cluster.nodes.map(() => ({ host: null, saved: new Map(), requestCount: 0 }));
    for (const node of this.cluster.nodes) node.configure({ peers: this.#peersOf(node) });
  }

  /** The node that leads a group, although it may not know that yet; 0 if there is none. */
  leaderOf(group: number): number {
    return this.#logs.get(group)?.leader ?? 0;
  }

  /** Whether the fault `refuse` was in force at any time since then. */
  hasRefusedSince(sinceMs: number): boolean {
    return this.#refusals.untilMs >= sinceMs;
  }

  /** Says that a fault lasts so long. */
  noteTrouble(ms: number): void {
    this.troubledUntilMs = Math.max(this.troubledUntilMs, this.#world.nowMs + ms);
  }

  // ── the faults. `choice` picks one group or all, and `index` a node. ──

  /** The next commands take this long. */
  slowLog(choice: number, ms: number): void {
    for (const log of this.#pickLogs(choice)) log.hold(ms);
    this.noteTrouble(ms);
  }

  /** For a while, all replicas refuse a share of the calls, reads and watches with `OVERLOADED`. */
  refuse(share: number, ms: number): void {
    this.#refusals = { untilMs: this.#world.nowMs + ms, share };
    this.noteTrouble(ms);
  }

  /**
   * The leader gets no answer for `silentMs`, and then loses its office. `keptShare` of its proposals in that time are
   * applied. It believes that it leads for `unawareMs` more, while the node `index` has taken over after `gapMs`.
   */
  changeLeader(choice: number, index: number, silentMs: number, keptShare: number, unawareMs: number, gapMs: number) {
    this.hasChangedLeader = true;
    const successor = (index % this.#machines.length) + 1;
    for (const log of this.#pickLogs(choice)) {
      log.hold(silentMs + 1);
      this.#world.time.after(silentMs, () => {
        log.lag(log.leader, unawareMs);
        log.depose({ keptShare, successor, gapMs });
      });
    }
    this.noteTrouble(silentMs + Math.max(unawareMs, gapMs));
  }

  /** The replicas of a node fall behind. If `isCopied`, its followers then catch up by a snapshot. */
  lag(index: number, ms: number, isCopied: boolean): void {
    const machine = index % this.#machines.length;
    for (const log of this.#logs.values()) log.lag(machine + 1, ms);
    this.#world.time.after(ms, () => {
      if (!isCopied) return;
      for (const replica of this.#machines[machine]!.host?.replicas.values() ?? []) replica.replaceState();
    });
    this.noteTrouble(ms);
  }

  /** Drops the relayed messages from a node to the others, or those to it. The logs are not affected. */
  loseRelays(index: number, isOutward: boolean, ms: number): void {
    const { nodes } = this.cluster;
    if (nodes.length === 1) return;
    const node = nodes[index % nodes.length]!;
    const [from, to] = isOutward ? [node, this.cluster.others(node)] : [this.cluster.others(node), node];
    this.#world.time.after(ms, this.#world.cut(from, to, { isOneWay: true }));
    this.mayHaveLostRelays = true;
    this.noteTrouble(ms + RELAY_RECOVERY_MS);
  }

  /** Repeats, reorders or drops some relayed messages. */
  garbleRelays(how: keyof typeof NOISES, ms: number): void {
    this.#world.time.after(ms, this.#world.network.disturb({ ...NO_NOISE, ...NOISES[how] }));
    this.mayHaveLostRelays ||= how !== "duplication";
    this.noteTrouble(ms + (how === "duplication" ? 0 : RELAY_RECOVERY_MS));
  }

  // ── private ──

  /** Messages need no connection here, so a node has a link to each other one that runs. */
  #peersOf(own: VirtualNode) {
    const { cluster } = this;
    const linkTo = ({ id, endpoint, isUp }: VirtualNode) => ({ node: id, endpoint, state: isUp ? "open" : "waiting" });
    return {
      endpoints: new Map(cluster.nodes.map(({ id, endpoint }) => [id, endpoint])),
      status: () => cluster.others(own).map(linkTo),
    };
  }

  #createHost(options: HostOptions): MemoryHost {
    const { id, process, startCount } = this.cluster.node(options.id);
    const machine = this.#machines[id - 1]!;
    process!.whenEnded(() => {
      machine.host = null;
      this.mayHaveLostRelays = true;
      for (const log of this.#logs.values()) log.leave(id);
    });
    machine.host = new MemoryHost(options, {
      saved: machine.saved,
      life: startCount,
      logs: this.#logs,
      openLog: (group, voterCount) => this.#openLog(group, voterCount),
      isRefusing: () => this.#isRefusing(id, ++machine.requestCount),
    });
    return machine.host;
  }

  #isRefusing(node: number, request: number): boolean {
    const { seed, nowMs } = this.#world;
    const { untilMs, share } = this.#refusals;
    return nowMs < untilMs && keyedFraction(seed, Purpose.program, hashText("refusal"), node, request) < share;
  }

  #openLog(group: number, voterCount: number): SharedLog {
    if (!this.#logs.has(group)) {
      const ageMs = this.#agesMs[group - FIRST_KEYED_GROUP] ?? 0;
      this.#logs.set(group, new SharedLog(this.#world, group, voterCount, ageMs));
    }
    return this.#logs.get(group)!;
  }

  #pickLogs(choice: number): SharedLog[] {
    const logs = [...this.#logs.values()];
    const one = logs[choice % (logs.length + 1)];
    return one === undefined ? logs : [one];
  }
}
