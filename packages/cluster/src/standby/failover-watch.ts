import type { CatalogState } from "@quorate/catalog";
import type { HeldLock } from "@quorate/lock";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Arbiter } from "./arbiter.ts";
import { messageOf, silenceOf, type StandbyContext } from "./context.ts";
import { failOverHere } from "./decide.ts";
import type { Participant } from "./participant.ts";

/** A voter keeps the lock for this long without a leader, so that an election does not free it. */
const LEADERLESS_MS_MAX = 3_000;
/** A leader whose node was heard this recently is alive. */
const ALIVE_MS = 1_000;
/** How often a standby node looks for a decision whose maker has crashed. */
const DECISION_CHECK_MS = 5_000;
const AUTOMATIC = { acceptsLoss: false, isForced: false, isDryRun: false, lockPauseMs: null };

/**
 * Fails over by itself. A voter of the main group holds a lock at the arbiter while it knows a leader.
 * The standby begins only if it hears no leader and gets this lock. So one cut link causes no failover.
 */
export class FailoverWatch {
  /** Why the arbiter cannot be used, or why the standby does not take over; empty if all is well. */
  problem = "";
  readonly #context: StandbyContext;
  readonly #participant: Participant;
  #lock: { readonly held: HeldLock; readonly arbiter: Arbiter } | null = null;
  #leaderHeardMs: number;
  #decisionCheckMs = -Infinity;
  #isBusy = false;

  constructor(context: StandbyContext, participant: Participant) {
    this.#context = context;
    this.#participant = participant;
    this.#leaderHeardMs = context.clock.nowMs();
  }

  /** Must be called regularly. Never rejects. */
  async tick(): Promise<void> {
    const { main, host, clock, signal, warn } = this.#context;
    const { role, leader, membership } = main.state();
    const isVoter = role === "leader" || role === "follower";
    // A leader that waits for the standby is not open, so only its voters know of it.
    const knowsLeader = isVoter && (silenceOf(this.#context, [{ node: leader }]) ?? Infinity) < ALIVE_MS;
    if (knowsLeader || host.leaders().has(MAIN_GROUP)) this.#leaderHeardMs = clock.nowMs();
    if (this.#isBusy) return;
    this.#isBusy = true;
    const addresses = this.#participant.timeline.isOpen ? (membership.members.standby?.arbiter ?? "") : "";
    const problem = await this.#act(addresses, isVoter).catch(messageOf);
    if (problem !== "" && this.problem === "" && !signal.aborted) warn(problem);
    this.problem = problem;
    this.#isBusy = false;
  }

  async #act(addresses: string, isVoter: boolean): Promise<string> {
    const { clock, readCatalog } = this.#context;
    const silentMs = clock.nowMs() - this.#leaderHeardMs;
    const wantsLock = isVoter && silentMs < LEADERLESS_MS_MAX;
    if (!wantsLock || this.#lock?.arbiter.addresses !== addresses || this.#lock.held.signal.aborted)
      await this.#unlock();
    if (addresses === "") return "";
    const arbiter = this.#context.arbiter(addresses);
    if (wantsLock) await this.#tryLock(arbiter);
    if (isVoter) return "";
    if (clock.nowMs() >= this.#decisionCheckMs) await this.#joinDecision(arbiter);
    const catalog = await readCatalog();
    const { failoverAfterMs = 0, mode = "performance" } = catalog.standby ?? {};
    if (failoverAfterMs === 0 || mode === "performance" || silentMs < failoverAfterMs || !this.#isAtStandby(catalog))
      return "";
    if (!this.#participant.timeline.isOpen || !(await this.#tryLock(arbiter))) return "";
    try {
      const { isOpen, losses } = await failOverHere(this.#context, this.#participant, AUTOMATIC);
      return isOpen
        ? ""
        : `no automatic failover, because group ${losses[0]!.group} may lose writes: ${losses[0]!.why}`;
    } finally {
      await this.#unlock();
    }
  }

  async #joinDecision(arbiter: Arbiter): Promise<void> {
    const { node, clock } = this.#context;
    const { decision } = await arbiter.read().catch((error: unknown) => this.#throwUnreachable(arbiter, error));
    this.#decisionCheckMs = clock.nowMs() + DECISION_CHECK_MS;
    if (decision === null || decision.number <= this.#participant.timeline.number) return;
    if (decision.participants.some((each) => each.node === node)) await this.#participant.detach(decision);
  }

  #isAtStandby({ nodes }: CatalogState): boolean {
    const siteOf = (id: number): string | undefined =>
      nodes.find(({ node, state }) => node === id && state !== "removed")?.site;
    const { voters } = this.#context.main.state().membership.members;
    return voters.every(({ node }) => siteOf(node) !== siteOf(this.#context.node));
  }

  async #tryLock(arbiter: Arbiter): Promise<boolean> {
    if (this.#lock !== null) return true;
    const held = await arbiter.tryLock().catch((error: unknown) => this.#throwUnreachable(arbiter, error));
    if (held !== null) this.#lock = { held, arbiter };
    return held !== null;
  }

  async #unlock(): Promise<void> {
    const lock = this.#lock;
    this.#lock = null;
    if (lock?.held.signal.aborted === false) await lock.held.release();
  }

  #throwUnreachable({ addresses }: Arbiter, cause: unknown): never {
    throw new Error(`the arbiter ${addresses} does not answer: ${messageOf(cause)}`, { cause });
  }
}
