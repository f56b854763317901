import type { Clock } from "@quorate/base";
import type { Endpoints } from "../connections/endpoints.ts";
import { choosePauseMs } from "../keyed-random.ts";
import type { ClientLimits } from "../limits.ts";
import type { Link } from "../connections/link.ts";
import type { Refusals } from "../connections/refusals.ts";

/** Options of a {@link ReplicaChoice}. */
export interface ReplicaChoiceOptions {
  readonly clock: Clock;
  readonly seed: number;
  readonly limits: ClientLimits;
  readonly endpoints: Endpoints;
  readonly refusals: Refusals;
  /** Returns the open links whose replicas may answer, the best choice first. */
  listLinks(): readonly Link[];
  /** Called with each link that `choose` returns. */
  chosen?(link: Link): void;
}

/**
 * What happened to earlier requests to a replica. Includes only requests that any replica can
 * answer.
 */
interface ReplicaHistory {
  /**
   * Until this time, such requests go to other replicas, because this one lags or is overloaded.
   */
  avoidedUntilMs: number;
  /**
   * Whether this replica is a good choice. Becomes false when the replica refuses such a request,
   * or when the caller gives up before the replica has answered. Becomes true again with the next
   * reply or event from this replica.
   */
  isPreferred: boolean;
  /** How many times in a row the replica has refused such a request. */
  refusals: number;
}

/**
 * Chooses the replica for requests to one group that any replica can answer, such as watches and
 * stale reads.
 */
export class ReplicaChoice {
  readonly #options: ReplicaChoiceOptions;
  /** Replicas that are not in this map have never refused a request. */
  readonly #histories = new WeakMap<Link, ReplicaHistory>();

  constructor(options: ReplicaChoiceOptions) {
    this.#options = options;
  }

  /**
   * Returns an open link. Returns null if there is none now, and dials a replica if that may help.
   */
  choose(): Link | null {
    const link = this.#findBest();
    if (link !== null) this.#options.chosen?.(link);
    return link;
  }

  #findBest(): Link | null {
    const { clock, endpoints, listLinks } = this.#options;
    if (endpoints.isClosed) return null;
    const nowMs = clock.nowMs();
    const avoidedUntilMs = (link: Link): number => this.#histories.get(link)?.avoidedUntilMs ?? 0;
    const usable = listLinks().filter((link) => nowMs >= avoidedUntilMs(link));
    const serving = usable.filter((link) => this.#histories.get(link)?.isPreferred !== false);
    const free = serving.find((link) => !link.isFull);
    if (free !== undefined) return free;
    if (serving.length > 0) {
      // Too many bytes wait to be sent to these replicas, for example large calls.
      endpoints.dialAnother();
      return serving[0]!;
    }
    // No connected replica is a good choice now. These replicas may lag permanently, for example
    // because they were removed from the cluster. So dial another endpoint as well. Meanwhile, use
    // the replica whose `avoidedUntilMs` passed first. In this way, the client tries the connected
    // replicas in turn.
    endpoints.dialNext();
    return usable.sort((one, other) => avoidedUntilMs(one) - avoidedUntilMs(other))[0] ?? null;
  }

  /**
   * Avoids a replica for some time, because it has refused a request. The time grows with the
   * number of consecutive refusals.
   */
  avoid(link: Link, why: string): void {
    const { clock, limits, seed, refusals } = this.#options;
    const nowMs = clock.nowMs();
    refusals.setReason(link, why);
    const history = this.#historyOf(link);
    // Requests that were sent together are refused together. Count only the first refusal.
    if (nowMs < history.avoidedUntilMs) return;
    const { retryMsMin, retryMsMax } = limits;
    history.avoidedUntilMs = nowMs + choosePauseMs(retryMsMin, retryMsMax, history.refusals, seed, link.index, 4);
    history.refusals += 1;
    history.isPreferred = false;
  }

  /**
   * Makes other replicas the first choice, until the one at `link` answers again.
   *
   * Must be called when the caller of a request gives up. A replica that lags refuses a request
   * only after a while. If the caller gives up earlier, the client never gets the refusal, and
   * would keep using this replica.
   */
  preferOthers(link: Link): void {
    const history = this.#historyOf(link);
    history.isPreferred = false;
    history.avoidedUntilMs = Math.max(history.avoidedUntilMs, this.#options.clock.nowMs());
  }

  /** Handles a reply or an event: the replica at `link` serves this group. */
  handleAnswer(link: Link): void {
    const history = this.#histories.get(link);
    if (history === undefined) return;
    history.isPreferred = true;
    history.refusals = 0;
  }

  /** Returns the next time at which an avoided replica can be used again; Infinity if none is. */
  nextUseMs(nowMs: number): number {
    let nextMs = Infinity;
    for (const link of this.#options.listLinks()) {
      const { avoidedUntilMs = 0 } = this.#histories.get(link) ?? {};
      if (avoidedUntilMs > nowMs) nextMs = Math.min(nextMs, avoidedUntilMs);
    }
    return nextMs;
  }

  #historyOf(link: Link): ReplicaHistory {
    let history = this.#histories.get(link);
    if (history === undefined) {
      history = { avoidedUntilMs: 0, isPreferred: true, refusals: 0 };
      this.#histories.set(link, history);
    }
    return history;
  }
}
