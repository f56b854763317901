import type { KvChange, KvWatchEvent, WatchOptions } from "@quorate/kv";
import type { GhostChange } from "../ghost/kv-changes.ts";
import type { PlainStore } from "../ghost/plain-store.ts";
import type { Report } from "../../world/facts/catalogue.ts";

/** The options of a watch. */
export interface WatchSelection extends Pick<WatchOptions, "previous" | "keysOnly" | "only"> {
  /** Prefix of the keys. The default is all keys. */
  readonly prefix?: string;
}

/**
 * Checks one watch across all its reconnects: changes are complete, in order and without
 * duplicates, and each revision is delivered as a whole (J4). The watch continues after an outage
 * (J8).
 */
export class WatchChecker {
  readonly #report: Report;
  readonly #store: PlainStore;
  readonly #watchName: string;
  readonly #selection: WatchSelection;
  #deliveredTo: number;

  /** @param deliveredTo - the watch must deliver every change above this revision. */
  constructor(report: Report, store: PlainStore, watchName: string, deliveredTo: number, selection: WatchSelection) {
    this.#report = report;
    this.#store = store;
    this.#watchName = watchName;
    this.#deliveredTo = deliveredTo;
    this.#selection = selection;
  }

  /** The revision up to which the watch has delivered all changes. */
  get deliveredTo(): number {
    return this.#deliveredTo;
  }

  checkEvent(event: KvWatchEvent): void {
    const { revision } = event;
    if (event.kind === "compacted") {
      this.#deliveredTo = Math.max(this.#deliveredTo, revision);
      return;
    }
    if (event.kind === "progress" ? revision < this.#deliveredTo : revision <= this.#deliveredTo) {
      return this.#report("J4", `${this.#watchName} received revision ${revision} after revision ${this.#deliveredTo}`);
    }
    const [missed] = this.#changesBetween(this.#deliveredTo, event.kind === "progress" ? revision : revision - 1);
    if (missed !== undefined) {
      const what = `${missed.value === null ? "delete" : "put"} of ${missed.key} at revision ${missed.revision}`;
      return this.#report("J4", `${this.#watchName} received revision ${revision}, but missed the ${what}`);
    }
    this.#deliveredTo = revision;
    if (event.kind === "progress") return;
    const expectedChanges = this.#changesBetween(revision - 1, revision);
    const changes = [...event.changes].sort((left, right) => (left.key < right.key ? -1 : 1));
    for (const [index, change] of changes.entries()) {
      const expected = expectedChanges[index];
      if (expected !== undefined && this.#matches(expected, change)) continue;
      const what = `${change.kind} of ${change.key} at revision ${revision}`;
      const whatLogHas =
        expected === undefined
          ? "has no such change"
          : `has ${expected.value === null ? "a delete" : "another put"} of ${expected.key}`;
      return this.#report("J4", `${this.#watchName} received a ${what}, but the log ${whatLogHas}`);
    }
    const missingChange = expectedChanges[changes.length];
    if (missingChange !== undefined) {
      this.#report("J4", `${this.#watchName} received revision ${revision} without the change of ${missingChange.key}`);
    }
  }

  /** Checks that the watch has delivered every change up to this revision (J8). */
  checkDeliveredTo(revision: number): void {
    const [missing] = this.#changesBetween(this.#deliveredTo, revision);
    if (missing === undefined) return;
    const what = `the change of ${missing.key} at revision ${missing.revision}`;
    this.#report("J8", `${this.#watchName} has not delivered ${what}, though nothing disturbs the cluster any more`);
  }

  /** Returns the watched changes above revision `above`, up to and including revision `to`. */
  #changesBetween(above: number, to: number): readonly GhostChange[] {
    const { all } = this.#store.changes;
    const due: GhostChange[] = [];
    for (let at = this.#store.changes.indexAfter(above); at < all.length && all[at]!.revision <= to; at++) {
      const change = all[at]!;
      if (this.#isWatched(change)) due.push(change);
    }
    return due;
  }

  #isWatched({ key, value }: GhostChange): boolean {
    const { prefix = "", only } = this.#selection;
    return key.startsWith(prefix) && only !== (value === null ? "puts" : "deletes");
  }

  #matches({ revision, key, value }: GhostChange, change: KvChange): boolean {
    if (change.key !== key || (change.kind === "delete") !== (value === null)) return false;
    const { keysOnly = false, previous = false } = this.#selection;
    const delivered = change.kind === "put" ? change.entry.value : null;
    if (!sameBytes(keysOnly && value !== null ? NO_BYTES : value, delivered)) return false;
    const previousEntry = previous
      ? (this.#store.keysAt(revision - 1, { kind: "key", from: key, end: "" })[0] ?? null)
      : null;
    if (previousEntry === null || change.previous === null) return previousEntry === change.previous;
    return (
      change.previous.modRevision === previousEntry[3] &&
      sameBytes(keysOnly ? NO_BYTES : previousEntry[1], change.previous.value)
    );
  }
}

const NO_BYTES = new Uint8Array(0);

function sameBytes(one: Uint8Array | null, other: Uint8Array | null): boolean {
  if (one === null || other === null) return one === other;
  return one.length === other.length && one.every((byte, index) => byte === other[index]);
}
