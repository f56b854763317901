/**
 * Notices that a group has lost writes which this client has seen. The id of the cluster does not show that: nodes that
 * start on old copies of their folders keep it.
 *
 * 1. A cluster can be rolled back only while the client has no working connection to it (`Link.contact`).
 * 2. After such a break, the first use of the group sends a linearizable read, the _probe_.
 * 3. Requests for the leader wait for its reply. Watches and other reads do not, because they need no quorum.
 * 4. A reply below the highest revision that the client had seen proves a rollback. `ClusterChoice` then takes over.
 *
 * Invariants:
 * - A client that stays connected, or has seen no revision of the group, sends no probe.
 * - Only a linearizable read counts as proof, so a node that lags or was wiped never does.
 */
import type { Clock } from "@quorate/base";
import type { ErrorFrame } from "../connections/dial.ts";
import type { Endpoints } from "../connections/endpoints.ts";
import type { Link } from "../connections/link.ts";
import { isUnanswerable, type ProbeAnswer, revisionProbe, sendProbe } from "../connections/probes.ts";
import type { Refusals } from "../connections/refusals.ts";
import type { CallLinks } from "./call-links.ts";

/** A follower keeps a read that it has forwarded to a dead leader for a while, even if it knows the next one. So probes are hedged. */
const HEDGE = { afterMs: 50, probesMax: 16 };

/** The unanswered probes on one link. */
interface Probes {
  count: number;
  /** When the next one may be sent. */
  hedgeMs: number;
  /** Whether a request for the leader waits for them. */
  isAwaited: boolean;
}

export interface RollbackCheckOptions {
  readonly clock: Clock;
  readonly group: number;
  readonly endpoints: Endpoints;
  readonly refusals: Refusals;
  /** Finds the leader. */
  readonly calls: CallLinks;
  seenRevision(): number;
  wakeAt(atMs: number): void;
}

export class RollbackCheck implements CallLinks {
  readonly #options: RollbackCheckOptions;
  /** The last contact in which the group is known to have all that the client has seen. */
  #checkedContact: number;
  readonly #probed = new Map<Link, Probes>();
  /** The link of a watch or read whose node has not named its cluster yet. */
  #unintroduced: Link | null = null;

  constructor(options: RollbackCheckOptions) {
    this.#options = options;
    this.#checkedContact = Math.max(1, options.endpoints.lastContact);
  }

  choose(): Link | null {
    const link = this.#options.calls.choose();
    if (link === null || this.#isChecked(link)) return link;
    const probes = this.#probed.get(link);
    const mustWait = probes !== undefined && this.#options.clock.nowMs() < probes.hedgeMs;
    (mustWait ? probes : this.#probe(link)).isAwaited = true;
    return null;
  }

  /** The times at which `choose` must be called again, if requests still wait. */
  get hedgeTimes(): readonly number[] {
    return [...this.#probed.values()].map(({ hedgeMs }) => hedgeMs);
  }

  /** Must be called with the link of each watch, and of each read that any replica may answer. */
  noteUse(link: Link): void {
    if (link.clusterId === null) this.#unintroduced = link;
    else if (!this.#isChecked(link) && !this.#probed.has(link)) this.#probe(link);
  }

  /** Must be called after a node has named its cluster. */
  advance(): void {
    const link = this.#unintroduced;
    this.#unintroduced = null;
    if (link?.isUsable === true) this.noteUse(link);
  }

  listOpen(): readonly Link[] {
    return this.#options.calls.listOpen();
  }

  passesOn(link: Link): boolean {
    return this.#options.calls.passesOn(link);
  }

  handleRefusal(link: Link, refusal: ErrorFrame): void {
    this.#options.calls.handleRefusal(link, refusal);
  }

  handleReply(link: Link): void {
    this.#options.calls.handleReply(link);
  }

  #isChecked({ contact }: Link): boolean {
    if (contact > this.#checkedContact && this.#options.seenRevision() === 0) this.#checkedContact = contact;
    return contact <= this.#checkedContact;
  }

  #probe(link: Link): Probes {
    const { clock, group, endpoints, wakeAt } = this.#options;
    const probes = this.#probed.getOrInsert(link, { count: 0, hedgeMs: 0, isAwaited: false });
    probes.count += 1;
    probes.hedgeMs = probes.count < HEDGE.probesMax ? clock.nowMs() + HEDGE.afterMs : Infinity;
    const { contact } = link;
    const seenRevision = this.#options.seenRevision();
    sendProbe(link, revisionProbe({ group, passOn: this.passesOn(link) }), (answer) => {
      probes.count -= 1;
      if (probes.count === 0) this.#probed.delete(link);
      if (answer?.kind === "reply" && answer.revision < seenRevision)
        endpoints.handleRollback({ clusterId: link.clusterId!, group, seenRevision, contact });
      else if (answer?.kind === "reply" || isUnanswerable(answer))
        this.#checkedContact = Math.max(this.#checkedContact, contact);
      else if (probes.isAwaited && contact > this.#checkedContact) this.#handleFailure(link, answer);
      wakeAt(0);
    });
    return probes;
  }

  /** The probe searches for the leader in place of the requests that wait for it. */
  #handleFailure(link: Link, answer: ProbeAnswer): void {
    if (answer?.kind !== "error") return;
    if (answer.code === "OVERLOADED") this.#options.refusals.pauseAt(link, answer);
    else this.handleRefusal(link, answer);
  }
}
