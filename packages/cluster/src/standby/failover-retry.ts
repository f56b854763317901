import type { Duty } from "../runtime/duty.ts";
import type { StandbyContext } from "./context.ts";
import { replaceFailover } from "./decide.ts";
import type { NodeFailover } from "./node-failover.ts";

/** A participant that restarts within this time stays one. Whoever is left out needs an empty folder. */
const STALLED_MS = 4_000;
/** Participants act one after the other, because two decisions with one number block each other. */
const STAGGER_MS = 500;

/** Replaces a failover that has lost a participant (standby rule 15). */
export class FailoverRetry {
  /** Its problem says why the failover cannot be replaced. */
  readonly duty: Duty;
  readonly #context: StandbyContext;
  readonly #failover: NodeFailover;
  /** Null while this node waits for no failover. */
  #wait: { readonly timeline: number; readonly sinceMs: number } | null = null;

  constructor(context: StandbyContext, failover: NodeFailover) {
    this.#context = context;
    this.#failover = failover;
    const onProblem = (problem: string): void => context.warn("failover-impossible", problem);
    this.duty = context.duty("failover retry", { round: () => this.#round().then(context.pauseMs), onProblem });
  }

  async #round(): Promise<void> {
    const { node, clock } = this.#context;
    const { timeline, detached } = this.#failover;
    if (detached === null || (timeline.isOpen && !this.#hasGroupBefore(timeline.number))) {
      this.#wait = null;
      return;
    }
    if (this.#wait?.timeline !== timeline.number) this.#wait = { timeline: timeline.number, sinceMs: clock.nowMs() };
    const rank = detached.decision.participants.findIndex((each) => each.node === node);
    if (clock.nowMs() - this.#wait.sinceMs >= STALLED_MS + rank * STAGGER_MS)
      await replaceFailover(this.#context, this.#failover, detached.decision.lockPauseMs);
  }

  /** Whether a group has neither a leader nor the members of `timeline`. */
  #hasGroupBefore(timeline: number): boolean {
    const { host, replicas } = this.#context;
    const behind = replicas().filter((replica) => (replica.state().membership.members.timeline ?? 0) < timeline);
    const leaders = behind.length === 0 ? null : host.leaders();
    return behind.some(({ group }) => leaders?.has(group) === false);
  }
}
