/**
 * Decides whether a client may continue in a _candidate_: another cluster that runs in the place of its own, or its own
 * after a rollback. docs/low-level/wire-protocol.md has the rules for other clients.
 *
 * The candidate is a successor if both hold:
 * 1. Its revisions, and so its fencing tokens, are above all that the client has seen in any group of any cluster.
 * 2. An operator has put them there, by a restore or `raise-tokens`. Any busy cluster meets the first condition.
 *    Under the same name, it does not matter when. A copy for staging has another name, and a rolled-back cluster has the
 *    raises of the original, so there it must have happened after the client lost its cluster.
 *
 * A rollback also ends if the cluster comes back with all that the client has seen, in each group.
 *
 * Invariants:
 * - The client sends a candidate only probes, which change nothing.
 * - Clocks only narrow the second condition. A raise that the client witnesses meets it whatever they say.
 */
import type { Clock } from "@quorate/base";
import { tryDecode } from "../try-decode.ts";
import type { ClientFrame } from "./dial.ts";
import type { Link } from "./link.ts";
import {
  isUnanswerable,
  type LastRaise,
  lastRaiseCodec,
  lastRaiseProbe,
  type ProbeAnswer,
  revisionProbe,
  sendProbe,
} from "./probes.ts";

/** Restores and raises continue at the microseconds since 1970. No group gets this far by counting. */
const TIME_REVISION_MIN = 1e15;
const REVISIONS_PER_MS = 1000;
/** If a raise to the present time would not be enough, the advice names a number with this margin. */
const RAISE_MARGIN = 1e6;

/** Proof that the client's own cluster has lost writes, as when its nodes were started on old copies of their folders. */
export interface Rollback {
  readonly clusterId: number;
  readonly group: number;
  /** The client has seen this revision, and a later linearizable read had a lower one. */
  readonly seenRevision: number;
  /** The last `Link.contact` in which the group had a lower revision. Within it, only other clients' writes can raise that. */
  readonly contact: number;
}

export interface Verdict {
  /** Why the candidate is not a successor, as a clause, and sentences that say what to do. Null for a successor. */
  readonly objection: string | null;
}

const SUCCESSOR: Verdict = { objection: null };
const UNREADABLE =
  "its nodes do not tell this client their revision. Check the addresses. If it is the right cluster, restart this program.";

export class Succession {
  /** Null unless the client refuses its own cluster. */
  rollback: Rollback | null = null;
  /** The name of the client's cluster. */
  name = "";
  /** When that cluster last sent a frame, or when its rollback was found. */
  heardMs = 0;
  readonly #clock: Clock;
  readonly #sources: (readonly [group: number, seenRevision: () => number])[] = [];
  /** The client forgets its revisions in a successor, but the next one must exceed them too. */
  #highestSeen = 0;
  /** By cluster id: the revision of the main group when it was first asked. */
  readonly #firstRevisions = new Map<number, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Adds a source of the revisions that a successor must exceed. */
  track(group: number, seenRevision: () => number): void {
    this.#sources.push([group, seenRevision]);
  }

  /** Must be called when the client begins to use the cluster with this name. */
  begin(name: string): void {
    this.name = name;
    this.rollback = null;
    this.#firstRevisions.clear();
  }

  /** Asks the node at a held link. Resolves with null if its cluster cannot answer now. */
  async examine(link: Link): Promise<Verdict | null> {
    const id = link.clusterId!;
    let rollback = this.rollback?.clusterId === id ? this.rollback : null;
    const ask = (probe: (id: number) => ClientFrame): Promise<ProbeAnswer> =>
      new Promise((resolve) =>
        link.isHeld && link.clusterId === id ? sendProbe(link, probe, resolve) : resolve(null),
      );
    const askRevision = (group: number): Promise<ProbeAnswer> => ask(revisionProbe({ group, passOn: true }));
    this.#highestSeen = Math.max(this.#highestSeen, ...this.#sources.map(([, seenRevision]) => seenRevision()));
    const seen = this.#highestSeen;

    let mayBeBack = false;
    if (rollback !== null && link.contact > rollback.contact) {
      const shortfall = await this.#findShortfall(askRevision);
      if (shortfall === "none") return SUCCESSOR;
      // A raise must end the rollback even if a group never answers.
      if (shortfall === "unknown") mayBeBack = true;
      else this.rollback = rollback = { ...rollback, ...shortfall, contact: link.contact };
    }

    const [main, raise] = await Promise.all([askRevision(1), ask(lastRaiseProbe)]);
    if (isUnanswerable(main) || isUnanswerable(raise)) return { objection: UNREADABLE };
    if (main?.kind !== "reply" || raise?.kind !== "reply") return null;
    const { revision } = main;
    const refuse = (why: string): Verdict => ({ objection: `${why}. ${this.#advise(Math.max(seen, revision))}` });
    const lastRaise = tryDecode((bytes) => lastRaiseCodec.decode(bytes), raise.bytes);
    const mustBeRecent = rollback !== null || link.clusterName !== this.name;
    if (!this.#isDeclared(id, revision, lastRaise ?? [0, 0], mustBeRecent)) {
      if (mayBeBack) return null;
      if (rollback !== null)
        return refuse(
          `its group ${rollback.group} has fallen below revision ${rollback.seenRevision}, as on an old copy of the data folders`,
        );
      return refuse(
        `it was not restored, and its fencing tokens were not raised${mustBeRecent ? `, since "${this.name}" last answered` : ""}`,
      );
    }

    // A key may be in any group now. A group without a leader must not keep the client from the others.
    const usesKeyedGroups = this.#sources.some(([group]) => group !== 1);
    const keyedGroups = usesKeyedGroups ? [...(link.leaders?.keys() ?? [])].filter((group) => group !== 1) : [];
    const answers = [main, ...(await Promise.all(keyedGroups.map(askRevision)))];
    if (answers.includes(null)) return null;
    const lowest = Math.min(...answers.map((answer) => (answer?.kind === "reply" ? answer.revision : Infinity)));
    return lowest > seen ? SUCCESSOR : refuse(`it is at revision ${lowest}, and this client has seen ${seen}`);
  }

  /** Finds a group that is below what the client has seen there. Other clients' writes may have raised only some groups. */
  async #findShortfall(
    askRevision: (group: number) => Promise<ProbeAnswer>,
  ): Promise<Pick<Rollback, "group" | "seenRevision"> | "none" | "unknown"> {
    const used = this.#sources
      .map(([group, seenRevision]) => ({ group, seenRevision: seenRevision() }))
      .filter(({ seenRevision }) => seenRevision > 0);
    const answers = await Promise.all(used.map(({ group }) => askRevision(group)));
    const shortfall = used.find(({ seenRevision }, index) => {
      const answer = answers[index];
      return answer?.kind === "reply" && answer.revision < seenRevision;
    });
    return shortfall ?? (answers.every((answer) => answer?.kind === "reply") ? "none" : "unknown");
  }

  /** Whether an operator has restored the candidate, or has raised its tokens. */
  #isDeclared(id: number, revision: number, [raisedAt, raisedMs]: LastRaise, mustBeRecent: boolean): boolean {
    if (!this.#firstRevisions.has(id)) this.#firstRevisions.set(id, revision);
    if (raisedAt > this.#firstRevisions.get(id)!) return true;
    const declaredMs = Math.max(raisedMs, revision >= TIME_REVISION_MIN ? revision / REVISIONS_PER_MS : 0);
    return declaredMs > (mustBeRecent ? this.#clock.wallMs() - (this.#clock.nowMs() - this.heardMs) : 0);
  }

  #advise(revision: number): string {
    const option = revision < this.#clock.wallMs() * REVISIONS_PER_MS ? "" : ` --above ${revision + RAISE_MARGIN}`;
    return (
      "Check the addresses and the data folders of the nodes. " +
      `If the data is lost for good, restore a backup, or run: quorate lock raise-tokens${option}. This client then continues.`
    );
  }
}
