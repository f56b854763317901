/**
 * Replaces a store by a snapshot (log rule 12).
 *
 * 1. It checks that the store may be replaced, and picks the newest snapshot that is not disputed.
 * 2. It reports that it holds this snapshot, so that its chunks and the entries after it stay.
 * 3. The store loads it. If it is damaged, the older one takes its place.
 * 4. It checks the digest, and holds the entries until the replica has caught up.
 */
import { QuorateError } from "@quorate/base";
import { parsePlace, type Place, positionOfPlace } from "../../logs/entries.ts";
import type { StoreLineage } from "../local/store-lineage.ts";
import { chunksOf, indexOf, type Snapshot } from "../shared/manifest.ts";
import { findRefusal, type ReplicaReport, type Reporter } from "../shared/roster.ts";
import { isConfirmed, isDisputed, openDispute } from "../shared/votes.ts";
import { STALL_MS } from "../shared/waits.ts";
import type { Comparer, ComparerParts } from "./comparer.ts";
import { BrokenSnapshot, Snapshots } from "./snapshots.ts";

/** A hold may come too late for one snapshot. */
const REPLACED_MAX = 2;

interface Hold {
  readonly snapshot: Snapshot;
  /** The end of the log after the load; null during it. */
  caughtUpAt: number | null;
  progressMs: number;
}

export class SnapshotLoader {
  readonly #parts: ComparerParts;
  readonly #lineage: StoreLineage;
  readonly #comparer: Comparer;
  readonly #reporter: Reporter;
  readonly #snapshots: Snapshots;
  #hold: Hold | null = null;

  constructor(parts: ComparerParts, lineage: StoreLineage, comparer: Comparer, reporter: Reporter) {
    this.#parts = parts;
    this.#lineage = lineage;
    this.#comparer = comparer;
    this.#reporter = reporter;
    this.#snapshots = new Snapshots(parts.keys);
  }

  /** A replica that stands still, or never catches up, must not let the log grow for ever. */
  get holds(): ReplicaReport["holds"] {
    if (this.#hold === null) return null;
    const { snapshot, caughtUpAt, progressMs } = this.#hold;
    const hasCaughtUp = caughtUpAt !== null && this.#parts.stops.passed >= caughtUpAt;
    if (hasCaughtUp || this.#nowMs - progressMs > STALL_MS) return null;
    return { number: caughtUpAt === null ? snapshot.number : 0, position: snapshot.position };
  }

  /**
   * Loads the newest snapshot that is whole and ahead of `place`. Returns false if there is none.
   *
   * @param only - no other snapshot will do.
   */
  async load(place: Place, only?: Snapshot): Promise<boolean> {
    const { keys, store, state, warn } = this.#parts;
    if (!store.hasSnapshots) return false;
    const tried = new Set<string>();
    for (let replaced = 0; ;) {
      await this.#lineage.check(store.position);
      state.noteChecked(store.position);
      const mayTry = ({ writer }: Snapshot): boolean => !tried.has(writer) && writer === (only?.writer ?? writer);
      const snapshot = this.#lineage.manifest.snapshots.find(mayTry);
      if (snapshot === undefined || indexOf(snapshot) <= place.index) return false;
      tried.add(snapshot.writer);
      try {
        if (await isDisputed(keys, snapshot))
          throw new BrokenSnapshot(`other replicas dispute the snapshot at ${snapshot.position}`);
        await this.#load(snapshot);
        return true;
      } catch (error) {
        this.#hold = null;
        if (!(error instanceof BrokenSnapshot)) throw error;
        await this.#lineage.refresh();
        const isListed = this.#lineage.manifest.snapshots.some((each) => chunksOf(each) === chunksOf(snapshot));
        if (isListed) warn(`cannot load a snapshot: ${error.message}`);
        else if (++replaced === REPLACED_MAX)
          warn(
            "begins its load again, because the snapshots are replaced meanwhile. With the right to write, it could keep one.",
          );
      }
    }
  }

  /** A store at the entry of a snapshot may have loaded it, and have stopped before the check, or failed it. */
  async checkLastLoad(): Promise<void> {
    const { keys, store, standing } = this.#parts;
    const snapshot = this.#lineage.manifest.snapshots.find(({ position }) => position === positionOfPlace(store.place));
    if (snapshot === undefined || (await isDisputed(keys, snapshot))) return;
    // The `load` of a built-in store is not at fault, so the same snapshot can repair it.
    if (store.custody === null || !(await isConfirmed(keys, snapshot))) await this.#requireDigestOf(snapshot);
    else if (!(await this.#comparer.agreesWith(snapshot))) standing.outvote();
  }

  /** After a difference, no single replica may trim the log any further. */
  async #requireDigestOf(snapshot: Snapshot): Promise<void> {
    if (await this.#comparer.agreesWith(snapshot)) return;
    const { keys, store } = this.#parts;
    const index = indexOf(snapshot);
    await findRefusal(openDispute(keys, { index, digestVersion: store.digestVersion, voters: 2 }));
    const message =
      `This replica of ${keys.title} has halted, because its store has another digest than the snapshot at the same entry ${index}. ` +
      'Move the store aside. Check that "save" streams a copy which "apply" cannot change, and that "load" restores all of it. ' +
      'If "digest" has changed, raise "digestVersion".';
    throw new QuorateError("HALTED", message, { outcome: "not-applied", detail: { index } });
  }

  async #load(snapshot: Snapshot): Promise<void> {
    const { keys, store } = this.#parts;
    const { log, persist } = keys;
    const target = parsePlace(snapshot.position);
    const position = positionOfPlace(target, this.#lineage.at(target.index));
    const hold: Hold = { snapshot, caughtUpAt: null, progressMs: this.#nowMs };
    this.#hold = hold;
    await this.#reporter.flush();
    if ((await persist((options) => log.find(target, options))) === null)
      throw new BrokenSnapshot(`the log does not have the entry ${snapshot.position}`);
    await store.load(position, snapshot.bytes, this.#read(hold));
    await this.#requireDigestOf(snapshot);
    // The load may have outlasted a restore, and barriers are about to rely on it.
    const change = await persist((options) => log.explain(target, options));
    if (change?.code === "LOG_CHANGED") throw change;
    hold.caughtUpAt = (await persist((options) => log.end(options))).index;
    hold.progressMs = this.#nowMs;
  }

  async *#read(hold: Hold): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of this.#snapshots.read(hold.snapshot)) {
      hold.progressMs = this.#nowMs;
      yield chunk;
    }
  }

  get #nowMs(): number {
    return this.#parts.keys.log.connection.clock.nowMs();
  }
}
