/**
 * Keeps a client in one cluster (docs/reference/client.md).
 *
 * 1. A link to a cluster that is not chosen is held, so it gets no request to a group.
 * 2. A _survey_ asks the other endpoints for their clusters. A new client chooses a cluster if no other one answers.
 * 3. If the chosen cluster does not answer, and exactly one other does, that one is the _candidate_. `Succession` examines it.
 * 4. The client continues in a successor. Otherwise it refuses the candidate, and repeats steps 2 and 3.
 *
 * After a rollback (`RollbackCheck`), the chosen cluster itself counts as another one.
 *
 * Only a cluster at a configured endpoint can replace the chosen one. An address that a node has reported may mean another
 * machine to this client, as `127.0.0.1` does behind a tunnel. The first cluster may be found at such an address, but only if
 * it names a configured endpoint, or if the node at one has no cluster yet.
 *
 * Invariants:
 * - A node without a cluster, such as a wiped one, is never held.
 * - `id` changes only by the verdict of `Succession`, once it is above 0.
 */
import type { Clock } from "@quorate/base";
import type { ClusterIdentity } from "@quorate/machine";
import type { ClientLimits } from "../limits.ts";
import type { Link } from "./link.ts";
import { TWO_CLUSTERS_ADVICE } from "./report.ts";
import { type Rollback, Succession, type Verdict } from "./succession.ts";

const REPORTED_ADDRESS_ADVICE =
  "The nodes have reported that address, but it is not one of the endpoints. Behind a tunnel or a proxy, set staysAtEndpoints. If the new cluster is the right one, restart this program with its addresses.";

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
  /** Called when the client gives up its cluster for another one. */
  replaced(): void;
  warn(message: string): void;
}

/** A round in which the client asks nodes for their cluster and timeline. */
interface Survey {
  readonly pending: Set<Link>;
  /** The ids of the clusters that have answered. */
  readonly ids: Set<number>;
  /** Those of them that have answered at a configured endpoint. */
  readonly configuredIds: Set<number>;
  untilMs: number;
  isExtended: boolean;
}

/** The only cluster that answers in place of the chosen one. */
interface Candidate {
  readonly id: number;
  /** Why the client refuses it, and what to do; empty before the first verdict. */
  refusal: string;
  /** Whether no call has begun since the last verdict. Otherwise an operator may have followed the advice meanwhile. */
  isVerdictFresh: boolean;
  isExamined: boolean;
  /** Counts the examinations without a verdict, so that the next one asks another node. */
  failures: number;
  retryMs: number;
}

/** Stands for the id of the chosen cluster after its rollback. */
const ROLLED_BACK = -1;

export class ClusterChoice {
  /** The id of the cluster that the client uses; 0 before it has chosen. */
  id = 0;
  /** The highest `Link.contact` so far. */
  lastContact = 0;
  readonly succession: Succession;
  readonly #options: ClusterChoiceOptions;
  /** The endpoints at which the chosen cluster has answered, or which it has named. */
  readonly #ownEndpoints = new Set<string>();
  /** The clusters that have answered, by id. */
  readonly #identities = new Map<number, ClusterIdentity>();
  #candidate: Candidate | null = null;
  /** The cluster that last answered at each endpoint. */
  readonly #lastIds = new WeakMap<Link, number>();
  /** Clusters that have answered beside the chosen one, so they are not its successors. */
  readonly #rivals = new Set<number>();
  /** The clusters whose refusal a warning has reported. */
  readonly #warned = new Set<number>();
  /** Whether a node at a configured endpoint has answered without naming a cluster. */
  #hasUnformedEndpoint = false;
  #survey: Survey | null = null;
  #nextSurveyMs = 0;

  constructor(options: ClusterChoiceOptions) {
    this.#options = options;
    this.succession = new Succession(options.clock);
  }

  /** The chosen cluster. Before the choice, the first one that has answered, because a read does not wait for the choice. */
  get identity(): ClusterIdentity | null {
    const [first = null] = this.#identities.values();
    return this.#identities.get(this.id) ?? first;
  }

  /** Says why the client refuses the cluster that answers in place of its own, and what to do; empty if there is none. */
  get refusal(): string {
    return this.#listCandidateLinks().length > 0 ? this.#candidate!.refusal : "";
  }

  /** Whether calls should fail now. They wait for the chosen cluster as long as no other one has taken any of its addresses. */
  get isDisplaced(): boolean {
    if (this.#candidate?.isVerdictFresh !== true) return false;
    return this.#listCandidateLinks().some(({ endpoint }) => this.#ownEndpoints.has(endpoint));
  }

  /** Whether the client has met several clusters before it has used any. */
  get isUndecidable(): boolean {
    return this.id === 0 && this.#options.links.some((link) => link.isForeign);
  }

  /** When `check` must run again. */
  get nextCheckMs(): number {
    return Math.min(this.#surveyDueMs, this.#candidate?.retryMs ?? Infinity);
  }

  get #surveyDueMs(): number {
    return this.#survey?.untilMs ?? (this.#isStranded ? this.#nextSurveyMs : Infinity);
  }

  /** Must be called for each new request, so that an outdated verdict does not fail it. */
  reconsider(): void {
    if (this.#candidate !== null) this.#examine(this.#candidate);
  }

  handleRollback(rollback: Rollback): void {
    const { links, clock } = this.#options;
    Object.assign(this.succession, { rollback, heardMs: clock.nowMs() });
    for (const link of links) if (link.isOpen && this.#idOf(link) === ROLLED_BACK) link.hold("");
    this.#survey = this.#begin(links);
  }

  handleOpened(link: Link): void {
    // Some nodes introduce themselves only after the first frame of the client.
    if (this.#survey?.pending.has(link) === true) link.ping();
  }

  /** Must be called when a node has reported the leaders, or has answered a ping. */
  handleAnswer(link: Link): void {
    const id = this.#idOf(link);
    if (id !== 0 && link.contact === 0) link.contact = this.#findContact(link);
    if (id !== 0 && id === this.id) this.#noteOwn(link);
    if (id > 0) this.#identities.set(id, { id, name: link.clusterName });
    if (id !== 0) this.#lastIds.set(link, id);
    else if (this.#options.configured.has(link.endpoint)) this.#hasUnformedEndpoint = true;
    const isOther = id !== 0 && id !== this.id;
    if (isOther && !link.isHeld) this.#survey ??= this.#begin(this.#listWitnesses(link));
    if (this.#survey === null) return;
    if (id !== 0) this.#survey.ids.add(id);
    if (id !== 0 && this.#options.configured.has(link.endpoint)) this.#survey.configuredIds.add(id);
    this.handleEnd(link);
    if (this.#survey !== null && isOther) link.hold("");
  }

  /** Must be called when a connection has ended. */
  handleEnd(link: Link): void {
    if (this.#idOf(link) === this.id) this.succession.heardMs = Math.max(this.succession.heardMs, link.heardMs);
    const survey = this.#survey;
    if (survey === null) return;
    survey.pending.delete(link);
    if (survey.pending.size === 0 || survey.ids.has(this.id)) this.#decide(survey);
  }

  /** @param lateMs - see `Endpoints.checkConnections`. */
  check(nowMs: number, lateMs: number): void {
    if (this.#candidate !== null && nowMs >= this.#candidate.retryMs) this.#examine(this.#candidate);
    if (nowMs < this.#surveyDueMs) return;
    const { links, limits } = this.#options;
    const survey = this.#survey;
    if (survey === null) this.#survey = this.#begin(links);
    else if (survey.isExtended || lateMs <= limits.hedgeMs / 10) this.#decide(survey);
    else Object.assign(survey, { untilMs: nowMs + limits.hedgeMs, isExtended: true });
  }

  #idOf({ clusterId }: Link): number {
    return clusterId === this.succession.rollback?.clusterId ? ROLLED_BACK : (clusterId ?? 0);
  }

  /** See `Link.contact`. A silent connection proves nothing: its machine may have been reset to a snapshot. */
  #findContact({ clusterId }: Link): number {
    const working = this.#options.links.filter((link) => link.isOpen && !link.isOverdue && !link.isSilent);
    const contacts = working.map((link) => (link.clusterId === clusterId ? link.contact : 0));
    return Math.max(0, ...contacts) || ++this.lastContact;
  }

  #noteOwn(link: Link): void {
    this.#candidate = null;
    for (const { endpoint } of [link, ...link.addresses]) this.#ownEndpoints.add(endpoint);
  }

  get #hasOwnLink(): boolean {
    return this.id !== 0 && this.#options.links.some((link) => link.isOpen && this.#idOf(link) === this.id);
  }

  get #isStranded(): boolean {
    return this.#options.links.some((link) => link.isHeld) && !this.#hasOwnLink;
  }

  /** Returns the links that must have answered or failed before the client uses the cluster of `first`. */
  #listWitnesses(first: Link): readonly Link[] {
    const { links, configured, staysAtOneNode } = this.#options;
    const others = links.filter((link) => link !== first);
    if (this.#hasOwnLink) return others.filter((link) => link.isOpen && this.#idOf(link) === this.id);
    const hasStandby = first.timeline !== null;
    if (this.id !== 0 || (hasStandby && !staysAtOneNode) || others.some((link) => this.#lastIds.has(link)))
      return others;
    // A node names no node of another cluster. So most clients need no further connection.
    const isNamed = (link: Link): boolean => first.addresses.some(({ endpoint }) => endpoint === link.endpoint);
    const isOtherEndpoint = ({ endpoint }: Link): boolean => configured.has(endpoint) && endpoint !== first.endpoint;
    return others.filter((link) => isOtherEndpoint(link) && (hasStandby || !isNamed(link)));
  }

  #begin(witnesses: readonly Link[]): Survey {
    const { clock, limits } = this.#options;
    for (const link of witnesses) {
      if (link.isOpen) link.ping();
      else link.dial();
    }
    // A silent endpoint delays every new client. To leave a cluster is rare, and needs better evidence.
    const untilMs = clock.nowMs() + (this.id === 0 ? 2 * limits.hedgeMs : limits.silenceMs);
    return { pending: new Set(witnesses), ids: new Set(), configuredIds: new Set(), untilMs, isExtended: false };
  }

  #decide({ ids, configuredIds }: Survey): void {
    const { clock, limits } = this.#options;
    this.#survey = null;
    this.#nextSurveyMs = clock.nowMs() + limits.redialMsMax;
    const others = [...ids].filter((id) => id !== this.id);
    const candidates = others.filter((id) => configuredIds.has(id) || id === ROLLED_BACK || this.#mayBeFirst(id));
    if (ids.has(this.id)) for (const id of others) this.#rivals.add(id);
    const only = !ids.has(this.id) && candidates.length === 1 ? candidates[0]! : 0;
    if (only === 0 || !this.#mayBeReplacedBy(only)) this.#candidate = null;
    else if (this.id === 0) this.#choose(only);
    else if (this.#candidate?.id !== only)
      this.#candidate = {
        id: only,
        refusal: "",
        isVerdictFresh: false,
        isExamined: false,
        failures: 0,
        retryMs: Infinity,
      };
    for (const id of others) {
      if (id === this.id || this.id === 0) continue;
      if (!candidates.includes(id)) this.#warnOfRefusal(id, REPORTED_ADDRESS_ADVICE);
      else if (ids.has(this.id)) this.#warnOfRefusal(id, TWO_CLUSTERS_ADVICE);
    }
    // A configured endpoint may still answer.
    this.#holdOthers(this.id === 0 && candidates.length === 0);
    this.reconsider();
  }

  /** @param isOpenQuestion - whether the client may still choose any of the clusters. */
  #holdOthers(isOpenQuestion: boolean): void {
    const { links, decided } = this.#options;
    for (const link of links.filter(({ isOpen }) => isOpen)) {
      const id = this.#idOf(link);
      if (id === 0 || id === this.id) link.release();
      else if (isOpenQuestion || (id === this.#candidate?.id && this.#candidate.refusal === "")) link.hold("");
      else if (id === ROLLED_BACK) link.hold("its cluster was rolled back");
      else link.hold(`it belongs to ${this.id === 0 ? "" : "another "}cluster ${id.toString(16)}`);
    }
    decided();
  }

  #listCandidateLinks(): readonly Link[] {
    const id = this.#candidate?.id;
    return id === undefined ? [] : this.#options.links.filter((link) => link.isHeld && this.#idOf(link) === id);
  }

  #examine(candidate: Candidate): void {
    const links = this.#listCandidateLinks();
    candidate.isVerdictFresh = false;
    candidate.retryMs = Infinity;
    if (candidate.isExamined || links.length === 0) return;
    candidate.isExamined = true;
    const link = links[candidate.failures % links.length]!;
    link.keepOpen();
    void this.succession.examine(link).then((verdict) => this.#handleVerdict(candidate, verdict));
  }

  #handleVerdict(candidate: Candidate, verdict: Verdict | null): void {
    const { clock, limits } = this.#options;
    const [link] = this.#listCandidateLinks();
    candidate.isExamined = false;
    if (candidate !== this.#candidate || link === undefined) return;
    if (verdict === null) {
      candidate.failures += 1;
      candidate.retryMs = clock.nowMs() + limits.hedgeMs;
    } else if (verdict.objection === null) this.#choose(candidate.id);
    else {
      const cluster = `cluster "${link.clusterName}" (${link.clusterId!.toString(16)}) at ${this.#nameEndpoints(candidate.id)}`;
      const words = `refuses ${cluster}, which is not a successor of its own: ${verdict.objection}`;
      if (candidate.refusal === "")
        this.#options.warn(`calls fail, and watches and workers wait, because this client ${words}`);
      candidate.refusal = `This client ${words}`;
      candidate.isVerdictFresh = true;
    }
    this.#holdOthers(false);
  }

  #mayBeFirst(id: number): boolean {
    const { links, configured } = this.#options;
    const namesEndpoint = (link: Link): boolean =>
      link.clusterId === id && link.addresses.some(({ endpoint }) => configured.has(endpoint));
    return this.id === 0 && (this.#hasUnformedEndpoint || links.some(namesEndpoint));
  }

  #choose(id: number): void {
    const { links, warn, replaced } = this.#options;
    const former = this.id;
    const endpoints = this.#nameEndpoints(id);
    const own = links.filter((link) => this.#lastIds.get(link) === id);
    if (id !== ROLLED_BACK) this.id = id;
    this.succession.begin(this.identity!.name);
    for (const link of own) {
      this.#lastIds.set(link, this.id);
      this.#noteOwn(link);
    }
    // A survey that is under way has counted the cluster as another one.
    this.#survey = null;
    if (former === 0) return;
    warn(
      `cluster ${former.toString(16)} has a successor at ${endpoints}. This client continues there, without its sessions and locks`,
    );
    replaced();
  }

  #warnOfRefusal(id: number, advice: string): void {
    if (this.#warned.has(id)) return;
    this.#warned.add(id);
    this.#options.warn(
      `this client stays in cluster ${this.id.toString(16)}, and refuses cluster ${id.toString(16)} at ` +
        `${this.#nameEndpoints(id)}, which has other data. ${advice}`,
    );
  }

  #nameEndpoints(id: number): string {
    return this.#options.links.flatMap((link) => (this.#lastIds.get(link) === id ? [link.endpoint] : [])).join(", ");
  }

  /**
   * A rival succeeds the chosen cluster only once it has taken over all its endpoints. With a standby, any other cluster
   * may be the emptied site of the old primary, which a short outage of the new one must not make the client use.
   */
  #mayBeReplacedBy(id: number): boolean {
    if (id === ROLLED_BACK) return true;
    const mayReturn = this.#options.links.some((link) => this.#lastIds.get(link) === this.id);
    return !this.#hasOwnLink && !(mayReturn && (this.#rivals.has(id) || this.#options.hasStandby()));
  }
}
