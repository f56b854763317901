import type { StandbySettings } from "@quorate/catalog";
import type { HeldLock } from "@quorate/lock";
import type { Replica } from "@quorate/log";
import { MAIN_GROUP } from "@quorate/ranges";
import { unlessBug } from "../runtime/bugs.ts";
import type { Duty } from "../runtime/duty.ts";
import { type Arbiter, release } from "./arbiter.ts";
import { ArbiterError, refusal, silenceOf, type StandbyContext } from "./context.ts";
import { failOverHere } from "./decide.ts";
import type { NodeFailover } from "./node-failover.ts";
import { TimelineKeeper } from "./timeline-keeper.ts";

/** A voter keeps the lock for this long without a leader, so that an election does not free it. */
const LEADERLESS_MS_MAX = 3_000;
/** A leader whose node was heard this recently is alive. */
const ALIVE_MS = 1_000;
/** How often a node reads the record at the arbiter. The standby tries to get its own lock as often. */
const CHECK_MS = 5_000;
const AUTOMATIC = { acceptsLoss: false, isForced: false, isDryRun: false, lockPauseMs: null };

/**
 * Fails over by itself. Each site holds a lock at the arbiter, unless it has the voters of the main group and they
 * know no leader. A site takes over only if a group with voters in the other site has no leader, and it gets the lock
 * of that site. So one cut link causes no failover, not even during a switchover, when both sites have voters.
 */
export class FailoverWatch {
  /** Its problem says why the arbiter cannot be used, or why the standby does not take over. */
  readonly duty: Duty;
  readonly #context: StandbyContext;
  readonly #failover: NodeFailover;
  readonly #keeper: TimelineKeeper;
  /** The lock of this node's site. */
  #lock: { readonly held: HeldLock; readonly arbiter: Arbiter } | null = null;
  /** For each group without a leader, when it last had one. */
  #ledMs: ReadonlyMap<number, number> = new Map();
  #tickMs: number;
  #checkMs = -Infinity;
  /** Spares a cluster that has removed its standby a read of the catalog in each round. */
  #timelineWithoutArbiter = 0;

  constructor(context: StandbyContext, failover: NodeFailover) {
    this.#context = context;
    this.#failover = failover;
    this.#keeper = new TimelineKeeper(context);
    this.#tickMs = context.clock.nowMs();
    const onProblem = (problem: string): void => context.warn("failover-impossible", problem);
    this.duty = context.duty("failover watch", { round: () => this.#round(), onProblem });
  }

  /** Keeps the time without a leader even while the arbiter is slow. */
  #round(): number {
    const { main, host, clock, replicas } = this.#context;
    const { role, leader } = main.state();
    const isVoter = role === "leader" || role === "follower";
    const led = new Set(host.leaders().keys());
    // A leader that waits for the standby is not open, so only its voters know of it.
    if (isVoter && (silenceOf(this.#context, [{ node: leader }]) ?? Infinity) < ALIVE_MS) led.add(MAIN_GROUP);
    const leaderless = replicas().filter(({ group }) => !led.has(group));
    this.#ledMs = new Map(leaderless.map(({ group }) => [group, this.#ledMs.get(group) ?? this.#tickMs]));
    this.#tickMs = clock.nowMs();
    this.duty.spawn("arbiter", () => this.#act(isVoter));
    return this.#context.pauseMs();
  }

  /** Returns null while the node pauses, or if the cluster has no arbiter. */
  async #findArbiter(): Promise<Arbiter | null> {
    const { main, replicas, readCatalog } = this.#context;
    const { isOpen, number, takeover } = this.#failover.timeline;
    if (!isOpen) return null;
    const { standby } = main.state().membership.members;
    if (standby !== undefined) return standby.arbiter === "" ? null : this.#context.arbiter(standby.arbiter);
    // The first members of a timeline name no arbiter, and serve before the controller adds it (standby rule 20).
    const tookPart = takeover !== null && this.#failover.detached !== null;
    if (!tookPart || this.#timelineWithoutArbiter === number) return null;
    if (replicas().every((replica) => replica.state().membership.members.timeline !== number)) return null;
    const { arbiter = "" } = (await readCatalog()).standby ?? {};
    if (arbiter !== "") return this.#context.arbiter(arbiter);
    this.#timelineWithoutArbiter = number;
    return null;
  }

  async #act(isVoter: boolean): Promise<void> {
    const { node, main, clock, readCatalog, replicas } = this.#context;
    const arbiter = await this.#findArbiter();
    await this.#keeper.releaseStaleLock(arbiter);
    if (arbiter === null) return this.#unlock();
    const { nodes, standby: settings } = await readCatalog();
    const siteOf = (id: number): string | undefined =>
      nodes.find((each) => each.node === id && each.state !== "removed")?.site;
    const site = siteOf(node);
    const votesElsewhere = (replica: Replica): boolean =>
      replica.state().membership.members.voters.every((voter) => siteOf(voter.node) !== site);
    // The lock says "this site is alive, do not take over". Voters without a leader give it up, although they run,
    // because they serve nobody. The other site holds its own, since it may have the voters of some keyed groups.
    const wantsLock = isVoter ? this.#leaderlessMs(main) < LEADERLESS_MS_MAX : votesElsewhere(main);
    if (!wantsLock || this.#lock?.arbiter !== arbiter || this.#lock.held.signal.aborted) await this.#unlock();
    if (settings === undefined || site === undefined) return;
    const isCheckDue = clock.nowMs() >= this.#checkMs;
    if (wantsLock && this.#lock === null && (isVoter || isCheckDue)) {
      const held = await this.#use(arbiter, arbiter.tryLock(site));
      this.#lock = held === null ? null : { held, arbiter };
    }
    if (isCheckDue || this.#keeper.lacksLock) await this.#checkRecord(arbiter, settings);
    // In mode `performance`, a failover may always lose writes, which only an operator can accept.
    const { failoverAfterMs, mode, primary, standby } = settings;
    if (failoverAfterMs === 0 || mode === "performance" || !this.#failover.timeline.isOpen) return;
    // A failover cannot help a group whose voters are in this site.
    if (!replicas().some((each) => this.#leaderlessMs(each) >= failoverAfterMs && votesElsewhere(each))) return;
    return this.#takeOver(arbiter, site === primary ? standby : primary);
  }

  /** From here, a cut link looks like a dead site. But a site that is only cut off still holds its lock. */
  async #takeOver(arbiter: Arbiter, otherSite: string): Promise<void> {
    const held = await this.#use(arbiter, arbiter.tryLock(otherSite));
    if (held === null) return;
    try {
      const { isOpen, losses } = await failOverHere(this.#context, this.#failover, AUTOMATIC);
      if (!isOpen)
        throw refusal(`no automatic failover, because group ${losses[0]!.group} may lose writes: ${losses[0]!.why}`);
    } finally {
      await release(held);
    }
  }

  /**
   * Joins a decision whose maker has crashed, stops a node that was replaced (standby rule 11), brings the record
   * up to date (rules 20 and 21), and lets the cluster adopt a new one (rule 3).
   */
  async #checkRecord(arbiter: Arbiter, settings: StandbySettings): Promise<void> {
    const { node, host, main, clock, changeCatalog } = this.#context;
    const { id, timeline, decision } = await this.#use(arbiter, arbiter.read());
    this.#checkMs = clock.nowMs() + CHECK_MS;
    if (timeline.number > this.#failover.timeline.number) {
      if (decision?.participants.some((each) => each.node === node) === true) await this.#failover.detach(decision);
      // Marks replace the decision once it is open. A decision without a loss may never open, and this node may then
      // have the only copy. It need not stop for that one: rule 1 keeps it from serving.
      else if (decision === null || decision.acceptsLoss) host.timelines!.yieldTo(timeline.number);
      return;
    }
    await this.#use(arbiter, this.#keeper.reconcile(arbiter, timeline));
    if (main.state().openBallot !== 0 && settings.arbiter === arbiter.addresses && settings.arbiterId !== id)
      await changeCatalog({ kind: "adopt-arbiter", id });
  }

  #leaderlessMs({ group }: Replica): number {
    return this.#tickMs - (this.#ledMs.get(group) ?? this.#tickMs);
  }

  async #unlock(): Promise<void> {
    const lock = this.#lock;
    this.#lock = null;
    if (lock !== null) await release(lock.held);
  }

  #use<T>({ addresses }: Arbiter, request: Promise<T>): Promise<T> {
    return request.catch((cause: unknown) => {
      const { code, outcome, message } = unlessBug(cause);
      throw new ArbiterError(code, `the arbiter ${addresses} does not answer: ${message}`, { outcome });
    });
  }
}
