/**
 * Judges this node by its progress, and moves leaderships away from it while it is much slower than its peers.
 *
 * 1. Each second, the node samples its disk, the pauses of its event loop, and its CPU time.
 * 2. If it is starved of CPU time, it asks the other voters of its groups for their pauses.
 * 3. It is slow if a majority of a group's voters are much faster. It hands over each such group that it leads.
 * 4. It stays on probation for a while, during which the placement gives it no leaderships.
 *
 * Each node measures only itself, so the distance between nodes plays no part. A peer on probation is never a
 * successor, so a slowness that follows the leadership cannot chase it around the group. Safety depends on nothing here.
 */
import type { CatalogState } from "@quorate/catalog";
import type { StatusFields } from "@quorate/client";
import type { Host, Replica } from "@quorate/log";
import {
  askHealth,
  findWriteObstacle,
  type HealthReport,
  healthReportCodec,
  TOPICS,
  type WriteObstacle,
} from "@quorate/placement";
import type { Duty } from "../runtime/duty.ts";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import type { AnswerTopic } from "../runtime/node-requests.ts";
import { Probation } from "./probation.ts";
import { ProgressMeter } from "./progress-meter.ts";

const SAMPLE_MS = 1_000;
/** A transfer that fails pauses its group, so it is not repeated at each sample. */
const COMPARISON_PAUSE_MS = 3_000;
/** A peer is much faster if this node is paused for at least so many times as long. */
const SLOWER_FACTOR = 5;
/** Smaller shares are too coarse to divide by. */
const CPU_SHARE_MIN = 0.01;
const DISK_STALLED = "its disk has completed no write for more than 5 s";

export interface NodeHealthContext extends NodeContext {
  /** See `AssembleNodeOptions.cpuMs`. */
  readonly cpuMs: () => number;
  readonly catalog: () => Pick<CatalogState, "nodes" | "sites"> | null;
}

export class NodeHealth implements NodePart {
  readonly #context: NodeHealthContext;
  readonly #meter = new ProgressMeter();
  readonly #probation: Probation;
  readonly #duty: Duty;
  #host: Host | null = null;
  #nextComparisonMs = -Infinity;
  #transferCount = 0;

  constructor(context: NodeHealthContext) {
    this.#context = context;
    this.#probation = new Probation(context.clock);
    this.#duty = context.duty("health", { round: () => this.#sample(), isPeriodic: true });
  }

  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [TOPICS.health]: () => healthReportCodec.encode(this.report),
  };

  get report(): HealthReport {
    return {
      pausedShare: this.#meter.meanOf("pausedShare"),
      cpuShare: this.#meter.meanOf("cpuShare"),
      isDiskStalled: this.#meter.isDiskStalled,
      avoidsLeading: this.#probation.reason !== "",
      obstacle: this.#findObstacle(),
    };
  }

  /** Empty if nothing here keeps the node from serving. */
  get whyNotReady(): string {
    return this.#meter.isDiskStalled ? DISK_STALLED : "";
  }

  start(host: Host): void {
    this.#host = host;
    this.#duty.start();
  }

  status(): StatusFields {
    const { reason } = this.#probation;
    return {
      ...(this.#meter.isDiskStalled ? { diskStalled: 1 } : {}),
      ...(reason === "" ? {} : { avoidsLeading: reason }),
    };
  }

  /** @param reason - completes "the node avoids leading, because". */
  avoidLeading(reason: string): void {
    if (this.#probation.reason === "")
      this.#context.warn("avoids-leading", `this node avoids leading, because ${reason}`);
    this.#probation.noteFault(reason);
  }

  #findObstacle(): WriteObstacle {
    const status = this.#host?.status();
    return findWriteObstacle({
      isDiskStalled: this.#meter.isDiskStalled,
      isDiskFull: status?.diskShortage?.isPassing === false,
      isMemoryFull: status?.memoryFull === true,
    });
  }

  #sample(): number {
    const { clock, cpuMs } = this.#context;
    const { pausedMs = 0, waitsForDisk = false, walUnit } = this.#host!.status();
    const atMs = clock.nowMs();
    this.#meter.add({ atMs, pausedMs, cpuMs: cpuMs(), walUnit, waitsForDisk });
    if (this.#meter.isStarved && atMs >= this.#nextComparisonMs) {
      this.#nextComparisonMs = Infinity;
      const onEnd = (): void => void (this.#nextComparisonMs = clock.nowMs() + COMPARISON_PAUSE_MS);
      this.#duty.spawn("compare", () => this.#compareWithPeers(), onEnd);
    }
    return SAMPLE_MS;
  }

  async #compareWithPeers(): Promise<void> {
    const { node, ask, replicas } = this.#context;
    const own = this.report;
    const peers = [...new Set(replicas().flatMap(votersOf))].filter((peer) => peer !== node);
    const reports = await Promise.all(peers.map((peer) => askHealth(ask, peer)));
    const fastPeers = peers.filter((_, index) => isMuchFaster(reports[index]!, own));
    const unwilling = peers.filter((_, index) => reports[index]?.avoidsLeading === true);
    const reason = `its process was paused for ${Math.round(100 * own.pausedShare)} % of the time, unlike its peers. Check its CPU limit, swap and other processes`;
    for (const replica of replicas()) {
      const voters = votersOf(replica);
      const fastVoters = voters.filter((voter) => fastPeers.includes(voter));
      // Otherwise the next leader would wait for the votes of a slow node.
      if (2 * fastVoters.length <= voters.length) continue;
      this.avoidLeading(reason);
      const successors = fastVoters.filter((voter) => !unwilling.includes(voter));
      if (successors.length > 0 && replica.state().role === "leader")
        this.#transfer(replica, this.#rankSuccessors(successors));
    }
  }

  /** Follows the preferences of the placement, which would otherwise move the group again. Equal nodes take turns. */
  #rankSuccessors(voters: readonly number[]): readonly number[] {
    const catalog = this.#context.catalog();
    const entryOf = (id: number): CatalogState["nodes"][number] | undefined =>
      catalog?.nodes.find(({ node, state }) => node === id && state !== "removed");
    const leaderSites: readonly (string | undefined)[] = catalog?.sites?.leaders ?? [];
    const rankOf = (id: number): number => (leaderSites.includes(entryOf(id)?.site) ? 0 : 1);
    const first = this.#transferCount++ % voters.length;
    return [...voters.slice(first), ...voters.slice(0, first)]
      .filter((id) => (entryOf(id)?.state ?? "up") === "up")
      .sort((one, other) => rankOf(one) - rankOf(other));
  }

  /** If the engine refuses all successors, the next comparison tries again. */
  #transfer(replica: Replica, [successor, ...others]: readonly number[]): void {
    if (successor === undefined) return;
    const done = (refusal: Error | null): void => {
      if (refusal !== null) this.#transfer(replica, others);
    };
    replica.transferTo(successor, done, { plannedAtSlot: replica.state().membership.slot });
  }
}

function votersOf(replica: Replica): readonly number[] {
  return replica.state().membership.members.voters.map(({ node }) => node);
}

function isMuchFaster(peer: HealthReport | null, own: HealthReport): boolean {
  if (peer === null || peer.isDiskStalled) return false;
  if (SLOWER_FACTOR * peer.pausedShare > own.pausedShare) return false;
  // On a busy machine, pauses grow with the work. Such a peer is paused less only until it leads.
  return SLOWER_FACTOR * pausePerCpu(peer) <= pausePerCpu(own);
}

function pausePerCpu({ pausedShare, cpuShare }: HealthReport): number {
  return pausedShare / Math.max(CPU_SHARE_MIN, cpuShare);
}
