/** The part of the workload `locks` that has deadlines: leases, copies of their requests, and holders with `holdMsMax` that die (lock rules 7 to 14). */
import { QuorateError } from "@quorate/base";
import { type Lease, type LeaseOptions, RELAY } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";
import { eventually, PATIENT, type PromisedTime, STUCK_MS } from "../../../world/facts/patience.ts";
import { LeaseBelief } from "../../ghost/lease-belief.ts";
import { RequestRecord } from "../../ghost/request-record.ts";
import { requestIdOf } from "../../../world/seeded-secrets.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { LockHolders } from "./lock-holders.ts";
import { attempt, type Copy, sample, succeeds } from "./workload.ts";

/** Nobody releases this lease, so that backups and standbys have it. */
const KEPT = { name: "kept lease", ttlMs: 120_000, requestId: requestIdOf(0) };
const TTLS_MS = [100, 100, 400];
/** Other clients use one of the latest so many ids or requests. */
const RECENT_COUNT = 3;
const ORPHAN = { name: "locks/orphan", ms: 400, delayMs: 50 };
/** If nobody gives this lease back, it outlasts the wait for free locks at the end of the workload, also under low limits. */
const UNCLAIMED = { name: "locks/unclaimed", ttlMs: 2 * STUCK_MS };
const OWNERS = ["worker", "worker", "worker", "stranger"];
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
  "lease declined by a copy",
  "request for a lease withdrawn",
  "late copy of a lost lease turned away",
];

interface Request {
  readonly names: readonly string[];
  readonly terms: LeaseOptions;
  /** Null if it has no `requestId`. */
  readonly record: RequestRecord | null;
}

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
  #stepCount = 0;
  #requestIdCount = 0;

  constructor(run: ScenarioRun, cluster: VirtualCluster, holders: LockHolders) {
    this.#run = run;
    this.#cluster = cluster;
    this.#holders = holders;
  }

  async prepare(client: VirtualClient): Promise<void> {
    const calledMs = this.#run.world.time.trueMs;
    const lease = await client.lock.lease(KEPT.name, { ...PATIENT, ttlMs: KEPT.ttlMs, requestId: KEPT.requestId });
    this.#kept = new LeaseBelief(lease, this.#run.world.time).add(lease, calledMs);
    this.#holders.addLease(this.#kept);
  }

  /**
   * Takes a lease on some of `names`, or repeats a recent request of any client. Then extends or releases a recent lease.
   * Some copies give their lease back, and some requests are withdrawn.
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
    const request = this.#drawRequest(random, names);
    const { names: wanted, terms, record } = request;
    const choices = this.#run.random(`lease step ${++this.#stepCount}`);
    const owner = choices.pick(OWNERS);
    const asked = { ...terms, ...options, value: new TextEncoder().encode(owner) };
    const plan = record === null ? "use" : choices.pick(["use", "use", "use", "use", "decline", "withdraw"] as const);
    if (plan === "decline") return this.#decline(client, wanted, asked);
    if (plan === "withdraw") return this.#withdraw(client, request, owner, options);
    const hadEnded = record?.hasEnded === true;
    const tokenBefore = this.#holders.findHighestToken(wanted);
    const lease = await this.#rely(
      () => client.lock.lease(wanted, asked),
      (belief) => record?.noteLease(belief, owner, hadEnded),
    );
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
    await this.#leaveUnclaimed(client);
    await this.#checkOrphan(client, connect());
  }

  async verifyCopy(client: VirtualClient, { wholeAtMs }: Copy): Promise<void> {
    for (const belief of [this.#kept!, ...[...this.#beliefs.values()].slice(-RECENT_COUNT)])
      if (await this.#extends(client, belief)) this.#run.fail("Q7", `the lease of ${belief.names.join()} is restored`);
    if (wholeAtMs === null) return;
    const { occupants } = await client.lock.describe(KEPT.name, PATIENT);
    if (occupants[0]?.state === "lost") this.#run.hit("lease ended by a restore");
    else if (occupants.length > 0) this.#run.fail("Q7", `a restore has left a lease ${occupants[0]!.state}`);
    await this.#checkLateCopy(client);
    const tokenBefore = Math.max(...[this.#kept!, ...this.#beliefs.values()].map(({ token }) => token));
    const { token } = await client.lock.lease("restored", { ...PATIENT, ttlMs: ORPHAN.ms });
    if (token <= tokenBefore) this.#run.fail("Q7", `a restored cluster has the token ${token} after ${tokenBefore}`);
  }

  /** The operator's pause is short, but the lock of a lease that the standby knows must stay closed. */
  async verifyLoss(client: VirtualClient): Promise<void> {
    const isLossy = this.#findTakeover()?.start.isLossy === true;
    if (isLossy && (await this.#extends(client, this.#kept!))) this.#run.fail("Y5", "a lease outlives a loss");
    if (isLossy) this.#run.hit("lease ended by a loss");
    await this.#checkLateCopy(client);
    await this.#rely(() => client.lock.lease(KEPT.name, { ...PATIENT, ttlMs: ORPHAN.ms, ifAvailable: true }));
  }

  #drawRequest(random: Random, names: readonly string[]): Request {
    const earlier = this.#requests.at(-1 - random.below(RECENT_COUNT));
    if (earlier !== undefined && random.below(3) === 0) return earlier;
    const wanted = sample(random, names, random.pick([1, 1, 2]));
    const terms = { ttlMs: random.pick(TTLS_MS), delayMs: random.pick([0, 50]), ifAvailable: random.below(4) === 0 };
    if (random.below(2) === 0) return { names: wanted, terms, record: null };
    const requestId = requestIdOf(++this.#requestIdCount);
    const record = new RequestRecord(requestId, this.#run.world.report);
    this.#requests.push({ names: wanted, terms: { ...terms, requestId }, record });
    return this.#requests.at(-1)!;
  }

  /** Gets a lease and gives it back, as a node does whose HTTP caller has disconnected. */
  async #decline(client: VirtualClient, names: readonly string[], options: LeaseOptions): Promise<boolean> {
    let decline: (() => Promise<void>) | undefined;
    const relayed = { ...options, [RELAY]: { tokenName: "", onLease: (given: typeof decline) => (decline = given) } };
    if (!(await succeeds(() => client.lock.lease(names, relayed)))) return false;
    await decline!();
    this.#run.hit("lease declined by a copy");
    return true;
  }

  async #withdraw(client: VirtualClient, request: Request, owner: string, options: CallOptions): Promise<boolean> {
    const [record, requestId] = [request.record!, request.terms.requestId!];
    record.noteWithdrawal(owner);
    const value = new TextEncoder().encode(owner);
    if (!(await succeeds(() => client.lock.withdraw(request.names, { ...options, requestId, value })))) return false;
    record.hasEnded = true;
    this.#run.hit("request for a lease withdrawn");
    return true;
  }

  /** One copy gives up while its command is in flight, and one gives its lease back. Neither may keep its lock (Q8). */
  async #leaveUnclaimed(client: VirtualClient): Promise<void> {
    const drawTerms = (): LeaseOptions => ({
      ...PATIENT,
      ttlMs: UNCLAIMED.ttlMs,
      requestId: requestIdOf(++this.#requestIdCount),
    });
    const abort = new AbortController();
    client.process.clock.after(0, () => abort.abort());
    await this.#decline(client, [`${UNCLAIMED.name}/aborted`], { ...drawTerms(), signal: abort.signal });
    await this.#decline(client, [`${UNCLAIMED.name}/declined`], drawTerms());
  }

  /** If the cluster has lost the kept lease, a copy of its request must be told that it has ended (lock rule 14). */
  async #checkLateCopy(client: VirtualClient): Promise<void> {
    const { name, ttlMs, requestId } = KEPT;
    if ((await client.lock.describe(name, PATIENT)).occupants[0]?.state !== "lost") return;
    try {
      await client.lock.lease(name, { ...PATIENT, ttlMs, requestId, ifAvailable: true });
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.reason === "lease-ended") return this.#run.hit("late copy of a lost lease turned away");
    }
    this.#run.fail("I9", "a late copy is not told that a gap in the log has ended its request");
  }

  /**
   * Returns undefined if the call fails.
   *
   * @param check - sees the lease before anybody relies on it.
   */
  async #rely(call: () => Promise<Lease>, check?: (belief: LeaseBelief) => void): Promise<Lease | undefined> {
    const { time } = this.#run.world;
    const calledMs = time.trueMs;
    const { value: lease } = await attempt(call);
    if (lease === undefined) return undefined;
    const belief = this.#beliefs.get(lease.id) ?? new LeaseBelief(lease, time);
    this.#beliefs.set(lease.id, belief.add(lease, calledMs));
    check?.(belief);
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
