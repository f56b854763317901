/** The part of the workload `locks` that has deadlines: leases, and holders with `holdMsMax` that die (lock rules 7 to 11). */
import { QuorateError } from "@quorate/base";
import type { Lease, LeaseOptions } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";
import { eventually, PATIENT, type PromisedTime } from "../../../world/facts/patience.ts";
import { LeaseBelief } from "../../ghost/lease-belief.ts";
import { requestIdOf } from "../../../world/seeded-secrets.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { LockHolders } from "./lock-holders.ts";
import { attempt, type Copy, sample } from "./workload.ts";

/** Nobody releases this lease, so that backups and standbys have it. */
const KEPT = { name: "kept lease", ttlMs: 120_000 };
const TTLS_MS = [100, 100, 400];
/** Other clients use one of the latest so many ids or requests. */
const RECENT_COUNT = 3;
const ORPHAN = { name: "locks/orphan", ms: 400, delayMs: 50 };
const PASSED_ON: PromisedTime = {
  ms: 3_000,
  promise: "a lease ends at its deadline, and a lock half a second after its holdMsMax (reference/guarantees.md)",
};

export const LEASE_EVENTS: readonly string[] = [
  "lease extended",
  "lease returned to a repetition",
  "lease ended by a restore",
  "lease ended by a loss",
  "lease kept by a failover",
];

type Request = readonly [names: readonly string[], options: LeaseOptions];

export class LockLeases {
  /** Leases are left to expire only until this time, because the dense phase needs quick calls. */
  abandonsUntilMs = 0;
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #holders: LockHolders;
  /** By id, oldest first. */
  readonly #beliefs = new Map<string, LeaseBelief>();
  readonly #requests: Request[] = [];
  #kept: LeaseBelief | null = null;

  constructor(run: ScenarioRun, cluster: VirtualCluster, holders: LockHolders) {
    this.#run = run;
    this.#cluster = cluster;
    this.#holders = holders;
  }

  async prepare(client: VirtualClient): Promise<void> {
    const calledMs = this.#run.world.time.trueMs;
    const lease = await client.lock.lease(KEPT.name, { ...PATIENT, ttlMs: KEPT.ttlMs });
    this.#kept = new LeaseBelief(lease, this.#run.world.time).add(lease, calledMs);
    this.#holders.addLease(this.#kept);
  }

  /**
   * Takes a lease on some of `names`, or repeats a recent request of any client. Then extends or releases a recent lease.
   *
   * @param write - writes under the fencing token.
   */
  async step(
    client: VirtualClient,
    random: Random,
    options: CallOptions,
    names: readonly string[],
    write: (lease: Lease) => Promise<void>,
  ): Promise<boolean> {
    const [wanted, terms] = this.#drawRequest(random, names);
    const tokenBefore = this.#holders.findHighestToken(wanted);
    const lease = await this.#rely(() => client.lock.lease(wanted, { ...terms, ...options }));
    if (lease === undefined) return false;
    // A repetition may get the lease with the highest token.
    if (lease.token === tokenBefore) this.#run.hit("lease returned to a repetition");
    if (lease.token < tokenBefore || (lease.token === tokenBefore && terms.requestId === undefined))
      this.#run.fail("Q7", `the lease of ${wanted.join()} has token ${lease.token} after ${tokenBefore}`);
    await write(lease);
    const recent = [...this.#beliefs.values()].at(-1 - random.below(RECENT_COUNT)) ?? lease;
    if (random.below(4) === 0) await this.#release(client, recent.id, options);
    else if (await this.#rely(() => client.lock.extend(recent.id, { ...options, ttlMs: random.pick(TTLS_MS) })))
      this.#run.hit("lease extended");
    if (this.#run.world.nowMs >= this.abandonsUntilMs || random.below(4) > 0)
      await this.#release(client, lease.id, options);
    return true;
  }

  /** @param connect - starts a client that may be killed. */
  async verify(client: VirtualClient, connect: () => VirtualClient): Promise<void> {
    const wasExtended = await this.#extends(client, this.#kept!);
    if (!wasExtended && this.#kept!.remainingMs() > 0) this.#run.fail("Q7", "a lease has ended before its time");
    if (wasExtended && this.#findTakeover() !== undefined) this.#run.hit("lease kept by a failover");
    await this.#checkOrphan(client, connect());
  }

  async verifyCopy(client: VirtualClient, { wholeAtMs }: Copy): Promise<void> {
    for (const belief of [this.#kept!, ...[...this.#beliefs.values()].slice(-RECENT_COUNT)])
      if (await this.#extends(client, belief)) this.#run.fail("Q7", `the lease of ${belief.names.join()} is restored`);
    if (wholeAtMs === null) return;
    const { occupants } = await client.lock.describe(KEPT.name, PATIENT);
    if (occupants[0]?.state === "lost") this.#run.hit("lease ended by a restore");
    else if (occupants.length > 0) this.#run.fail("Q7", `a restore has left a lease ${occupants[0]!.state}`);
    const tokenBefore = Math.max(...[this.#kept!, ...this.#beliefs.values()].map(({ token }) => token));
    const { token } = await client.lock.lease("restored", { ...PATIENT, ttlMs: ORPHAN.ms });
    if (token <= tokenBefore) this.#run.fail("Q7", `a restored cluster has the token ${token} after ${tokenBefore}`);
  }

  /** The operator's pause is short, but the lock of a lease that the standby knows must stay closed. */
  async verifyLoss(client: VirtualClient): Promise<void> {
    const isLossy = this.#findTakeover()?.start.isLossy === true;
    if (isLossy && (await this.#extends(client, this.#kept!))) this.#run.fail("Y5", "a lease outlives a loss");
    if (isLossy) this.#run.hit("lease ended by a loss");
    await this.#rely(() => client.lock.lease(KEPT.name, { ...PATIENT, ttlMs: ORPHAN.ms, ifAvailable: true }));
  }

  #drawRequest(random: Random, names: readonly string[]): Request {
    const earlier = this.#requests.at(-1 - random.below(RECENT_COUNT));
    if (earlier !== undefined && random.below(3) === 0) return earlier;
    const wanted = sample(random, names, random.pick([1, 1, 2]));
    const terms = { ttlMs: random.pick(TTLS_MS), delayMs: random.pick([0, 50]), ifAvailable: random.below(4) === 0 };
    if (random.below(2) === 0) return [wanted, terms];
    const requestId = requestIdOf(this.#requests.length);
    this.#requests.push([wanted, { ...terms, requestId }]);
    return this.#requests.at(-1)!;
  }

  /** Returns undefined if the call fails. */
  async #rely(call: () => Promise<Lease>): Promise<Lease | undefined> {
    const { time } = this.#run.world;
    const calledMs = time.trueMs;
    const { value: lease } = await attempt(call);
    if (lease === undefined) return undefined;
    const belief = this.#beliefs.get(lease.id) ?? new LeaseBelief(lease, time);
    this.#beliefs.set(lease.id, belief.add(lease, calledMs));
    this.#holders.addLease(belief);
    return lease;
  }

  async #release(client: VirtualClient, id: string, options: CallOptions): Promise<void> {
    this.#beliefs.get(id)!.isReleased = true;
    await attempt(() => client.lock.release(id, options));
  }

  /** Whether the cluster still knows the lease. Its deadline moves by a moment at most. */
  async #extends(client: VirtualClient, { id }: LeaseBelief): Promise<boolean> {
    try {
      await client.lock.extend(id, { ...PATIENT, ttlMs: Math.min(...TTLS_MS) });
      return true;
    } catch (error) {
      if (error instanceof QuorateError && error.code === "LOCK_LOST") return false;
      throw error;
    }
  }

  /** A holder dies, and its lock must pass on long before its session expires, but not before its time. */
  async #checkOrphan(client: VirtualClient, holder: VirtualClient): Promise<void> {
    const run = this.#run;
    const { name, ms, delayMs } = ORPHAN;
    if (run.random("orphan").below(2) === 0)
      await this.#rely(() => holder.lock.lease(name, { ...PATIENT, ttlMs: ms, delayMs }));
    else {
      const askedMs = run.world.time.trueMs;
      this.#holders.addLock(await holder.lock.acquire(name, { ...PATIENT, holdMsMax: ms, delayMs }), askedMs);
    }
    holder.process.end();
    const findProblem = async (): Promise<string> => {
      const lease = await this.#rely(() => client.lock.lease(name, { ...PATIENT, ttlMs: ms, ifAvailable: true }));
      if (lease !== undefined) await this.#release(client, lease.id, PATIENT);
      return lease === undefined ? "the lock of a dead holder with a deadline is not free" : "";
    };
    await eventually(run.world, "Q8", findProblem, { within: PASSED_ON });
  }

  #findTakeover(): { readonly start: { readonly isLossy: boolean } } | undefined {
    const timelines = this.#cluster.nodes.flatMap(
      (node) => (node.isUp && node.assembled.host?.timelines?.current) || [],
    );
    return timelines.toSorted((one, other) => other.number - one.number)[0]?.takeover ?? undefined;
  }
}
