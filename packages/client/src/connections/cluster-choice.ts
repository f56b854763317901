import type { Clock } from "@quorate/base";
import type { ClientLimits } from "../limits.ts";
import type { Link } from "./link.ts";
import { TWO_CLUSTERS_ADVICE } from "./report.ts";

/** What {@link ClusterChoice} needs from `Endpoints`. */
export interface ClusterChoiceOptions {
  readonly links: readonly Link[];
  readonly configured: ReadonlySet<string>;
  readonly clock: Clock;
  readonly limits: ClientLimits;
  readonly staysAtOneNode: boolean;
  /** Whether the chosen cluster has a standby site, or has had a failover. */
  hasStandby(): boolean;
  /** Called when links may have become usable. */
  decided(): void;
  warn(message: string): void;
}

/** A round in which the client asks nodes for their cluster and timeline. */
interface Survey {
  readonly pending: Set<Link>;
  /** The ids of the clusters that have answered. */
  readonly ids: Set<number>;
  untilMs: number;
  isExtended: boolean;
}

/**
 * Keeps a client in one cluster, if its endpoints lead to several. It holds back each link to a cluster that is not
 * chosen, until a survey has shown that no other cluster answers (docs/guide/client.md).
 */
export class ClusterChoice {
  /** The id of the cluster that the client uses; 0 before it has chosen. */
  id = 0;
  readonly #options: ClusterChoiceOptions;
  /** The cluster that last answered at each endpoint. */
  readonly #lastIds = new WeakMap<Link, number>();
  /** Clusters that have answered beside the chosen one, so they are not its successors. */
  readonly #rivals = new Set<number>();
  #survey: Survey | null = null;
  #nextSurveyMs = 0;

  constructor(options: ClusterChoiceOptions) {
    this.#options = options;
  }

  /** Whether the client has met several clusters before it has used any. */
  get isUndecidable(): boolean {
    return this.id === 0 && this.#options.links.some((link) => link.isForeign);
  }

  /** When `check` must run again. */
  get nextCheckMs(): number {
    return this.#survey?.untilMs ?? (this.#isStranded ? this.#nextSurveyMs : Infinity);
  }

  handleOpened(link: Link): void {
    // Some nodes introduce themselves only after the first frame of the client.
    if (this.#survey?.pending.has(link) === true) link.ping();
  }

  /** Must be called when a node has reported the leaders, or has answered a ping. */
  handleAnswer(link: Link): void {
    const id = link.clusterId ?? 0;
    if (id !== 0) this.#lastIds.set(link, id);
    const isOther = id !== 0 && id !== this.id;
    if (isOther && !link.isHeld) this.#survey ??= this.#begin(this.#listWitnesses(link));
    if (this.#survey === null) return;
    if (id !== 0) this.#survey.ids.add(id);
    this.handleEnd(link);
    if (this.#survey !== null && isOther) link.hold("");
  }

  /** Must be called when a connection has ended. */
  handleEnd(link: Link): void {
    const survey = this.#survey;
    if (survey === null) return;
    survey.pending.delete(link);
    if (survey.pending.size === 0 || survey.ids.has(this.id)) this.#decide(survey);
  }

  /** @param lateMs - see `Endpoints.checkConnections`. */
  check(nowMs: number, lateMs: number): void {
    if (nowMs < this.nextCheckMs) return;
    const { links, limits } = this.#options;
    const survey = this.#survey;
    if (survey === null) this.#survey = this.#begin(links);
    else if (survey.isExtended || lateMs <= limits.hedgeMs / 10) this.#decide(survey);
    else Object.assign(survey, { untilMs: nowMs + limits.hedgeMs, isExtended: true });
  }

  get #hasOwnLink(): boolean {
    return this.id !== 0 && this.#options.links.some((link) => link.isOpen && link.clusterId === this.id);
  }

  get #isStranded(): boolean {
    return this.#options.links.some((link) => link.isForeign) && !this.#hasOwnLink;
  }

  /** Returns the links that must have answered or failed before the client uses the cluster of `first`. */
  #listWitnesses(first: Link): readonly Link[] {
    const { links, configured, staysAtOneNode } = this.#options;
    const others = links.filter((link) => link !== first);
    if (this.#hasOwnLink) return others.filter((link) => link.isOpen && link.clusterId === this.id);
    const hasStandby = first.timeline !== null;
    if (this.id !== 0 || (hasStandby && !staysAtOneNode) || others.some((link) => this.#lastIds.has(link)))
      return others;
    // A node names no node of another cluster. So most clients need no further connection.
    const isNamed = (link: Link): boolean => first.addresses.some(({ endpoint }) => endpoint === link.endpoint);
    return others.filter((link) => configured.has(link.endpoint) && (hasStandby || !isNamed(link)));
  }

  #begin(witnesses: readonly Link[]): Survey {
    const { clock, limits } = this.#options;
    for (const link of witnesses) {
      if (link.isOpen) link.ping();
      else link.dial();
    }
    // A silent endpoint delays every new client. To leave a cluster is rare, and needs better evidence.
    const untilMs = clock.nowMs() + (this.id === 0 ? 2 * limits.hedgeMs : limits.silenceMs);
    return { pending: new Set(witnesses), ids: new Set(), untilMs, isExtended: false };
  }

  #decide({ ids }: Survey): void {
    const { links, clock, limits, decided, warn } = this.#options;
    this.#survey = null;
    this.#nextSurveyMs = clock.nowMs() + limits.redialMsMax;
    const others = [...ids].filter((id) => id !== this.id);
    const nameEndpoints = (id: number): string =>
      links.flatMap((link) => (this.#lastIds.get(link) === id ? [link.endpoint] : [])).join(", ");
    if (ids.has(this.id)) {
      for (const id of others.filter((each) => !this.#rivals.has(each))) {
        this.#rivals.add(id);
        warn(
          `this client stays in cluster ${this.id.toString(16)}, and refuses cluster ${id.toString(16)} at ` +
            `${nameEndpoints(id)}, which has other data. ${TWO_CLUSTERS_ADVICE}`,
        );
      }
    } else if (others.length === 1 && this.#isReplacedBy(others[0]!)) {
      if (this.id !== 0)
        warn(
          `cluster ${this.id.toString(16)} does not answer, and a new one runs at ${nameEndpoints(others[0]!)}. ` +
            `This client continues there, without its sessions and locks`,
        );
      this.id = others[0]!;
    }
    for (const link of links.filter(({ isOpen }) => isOpen)) {
      const id = link.clusterId ?? 0;
      if (id === 0 || id === this.id) link.release();
      else link.hold(`it belongs to ${this.id === 0 ? "" : "another "}cluster ${id.toString(16)}`);
    }
    decided();
  }

  /**
   * A rival succeeds the chosen cluster only once it has taken over all its endpoints. With a standby, any other cluster
   * may be the emptied site of the old primary, which a short outage of the new one must not make the client use.
   */
  #isReplacedBy(id: number): boolean {
    const mayReturn = this.#options.links.some((link) => this.#lastIds.get(link) === this.id);
    return !this.#hasOwnLink && !(mayReturn && (this.#rivals.has(id) || this.#options.hasStandby()));
  }
}
