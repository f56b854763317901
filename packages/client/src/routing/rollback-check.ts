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
import type { ErrorFrame } from "../connections/dial.ts";
import type { Endpoints } from "../connections/endpoints.ts";
import type { Link } from "../connections/link.ts";
import { isUnanswerable, type ProbeAnswer, revisionProbe, sendProbe } from "../connections/probes.ts";
import type { Refusals } from "../connections/refusals.ts";
import type { CallLinks } from "./call-links.ts";

export interface RollbackCheckOptions {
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
  /** The links with an unanswered probe, and whether a request for the leader waits for it. */
  readonly #probed = new Map<Link, boolean>();
  /** The link of a watch or read whose node has not named its cluster yet. */
  #unintroduced: Link | null = null;

  constructor(options: RollbackCheckOptions) {
    this.#options = options;
    this.#checkedContact = Math.max(1, options.endpoints.lastContact);
  }

  choose(): Link | null {
    const link = this.#options.calls.choose();
    if (link === null || this.#isChecked(link)) return link;
    this.#probe(link);
    this.#probed.set(link, true);
    return null;
  }

  /** Must be called with the link of each watch, and of each read that any replica may answer. */
  noteUse(link: Link): void {
    if (link.clusterId === null) this.#unintroduced = link;
    else if (!this.#isChecked(link)) this.#probe(link);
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

  #probe(link: Link): void {
    if (this.#probed.has(link)) return;
    this.#probed.set(link, false);
    const { group, endpoints, wakeAt } = this.#options;
    const { contact } = link;
    const seenRevision = this.#options.seenRevision();
    sendProbe(link, revisionProbe({ group, passOn: this.passesOn(link) }), (answer) => {
      const isAwaited = this.#probed.get(link) === true;
      this.#probed.delete(link);
      if (answer?.kind === "reply" && answer.revision < seenRevision)
        endpoints.handleRollback({ clusterId: link.clusterId!, group, seenRevision, contact });
      else if (answer?.kind === "reply" || isUnanswerable(answer))
        this.#checkedContact = Math.max(this.#checkedContact, contact);
      else if (isAwaited) this.#handleFailure(link, answer);
      wakeAt(0);
    });
  }

  /** The probe searches for the leader in place of the requests that wait for it. */
  #handleFailure(link: Link, answer: ProbeAnswer): void {
    if (answer?.kind !== "error") return;
    if (answer.code === "OVERLOADED") this.#options.refusals.pauseAt(link, answer);
    else this.handleRefusal(link, answer);
  }
}
