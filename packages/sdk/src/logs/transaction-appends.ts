/** Appends within transactions: by reading the end (log rule 3), or at the commit (log rule 21). */
import { APPENDED_ENTRIES_MAX, entryKey, type KeyspaceInTransaction, withLink } from "@quorate/kv";
import { PARTICIPANT } from "@quorate/machine";
import type { RunScope } from "../transactions/transact.ts";
import { ALL_ENTRIES, type Place, placeOfKey } from "./entries.ts";
import type { StoredLog } from "./stored-log.ts";

/** What a connection remembers of a log. */
export interface KnownEnd {
  /** The index of an entry that the log has had. */
  known: number;
}

/** The appends of one run of a transaction to one log. They keep the order of their calls, whatever their form. */
export class TransactionAppends {
  /** The entries whose indexes nobody has asked for. The first `#deferredPut` have got one anyway. */
  readonly #deferred: Uint8Array[] = [];
  #deferredPut = 0;
  #end: Promise<Place> | null = null;
  #count = 0;

  /** Returns the end before these appends. The commit checks that it has not moved. */
  readEnd(keys: KeyspaceInTransaction): Promise<Place> {
    return (this.#end ??= keys
      .range(ALL_ENTRIES, { descending: true, limit: 1, keysOnly: true })
      .then(({ entries }) => placeOfKey(entries[0])));
  }

  /** Returns the index of the last entry. */
  async add(keys: KeyspaceInTransaction, entries: readonly Uint8Array[]): Promise<number> {
    const deferredBefore = this.#deferred.length;
    const { index, revision } = await this.readEnd(keys);
    const earlier = this.#deferred.slice(this.#deferredPut, deferredBefore);
    this.#deferredPut = deferredBefore;
    for (const entry of [...earlier, ...entries]) {
      this.#count += 1;
      keys.put(entryKey(index + this.#count), this.#count === 1 ? withLink(entry, revision ?? 0) : entry);
    }
    return index + this.#count;
  }

  defer(entry: Uint8Array): void {
    this.#deferred.push(entry);
  }

  /** Adds the deferred entries to the transaction, after its function has returned. */
  async flush(log: StoredLog, end: KnownEnd, scope: RunScope): Promise<void> {
    if (this.#deferred.length === this.#deferredPut) return;
    const known = this.#end === null ? await findKnownEntry(log, end, scope) : null;
    if (known === null) {
      await this.add(log.keys[PARTICIPANT]!.view(scope), []);
      return;
    }
    for (let from = 0; from < this.#deferred.length; from += APPENDED_ENTRIES_MAX) {
      const entries = this.#deferred.slice(from, from + APPENDED_ENTRIES_MAX);
      scope.write(log.connection.sender.planAppend(log.keys, known, entries, () => (end.known = 0)));
    }
  }
}

/** Returns an entry from which on one group has the log; null if no group can choose the indexes. */
async function findKnownEntry(log: StoredLog, end: KnownEnd, { contest }: RunScope): Promise<number | null> {
  const { sender } = log.connection;
  if (!contest.mayShare || !sender.mayPlanAppends) return null;
  const { known } = end;
  if (await sender.hasOneOwner(log.keys, known, contest.remaining())) return known;
  const { index } = await log.end(contest.remaining());
  end.known = index;
  return (await sender.hasOneOwner(log.keys, index, contest.remaining())) ? index : null;
}
