/**
 * Prepares the replacement of an outvoted store (log rules 28 and 29). The replica stands still meanwhile.
 *
 * 1. It records the position and the digest of the store, so that a restart recognizes it.
 * 2. It orders a snapshot, and waits for one that is not behind the store, and that two replicas confirm.
 * 3. It sets the data aside: a built-in store keeps its file, and any other is saved to the cluster.
 *
 * Invariants:
 * - The store is neither set aside nor changed before such a snapshot exists.
 * - No copy that was set aside is overwritten. If the data cannot be set aside, the replica halts.
 */
import { backoffMs, QuorateError, reasonOf } from "@quorate/base";
import { spanOfPrefix } from "@quorate/ranges";
import type { StoreLineage } from "../local/store-lineage.ts";
import { KEY } from "../shared/key-names.ts";
import { indexOf, type Snapshot } from "../shared/manifest.ts";
import { findRefusal } from "../shared/roster.ts";
import type { StoreKeys } from "../shared/store-keys.ts";
import { fingerprintOf, isConfirmed, readDispute, type Vote, votesOf } from "../shared/votes.ts";
import { STALL_MS, waitMs } from "../shared/waits.ts";
import type { ComparerParts } from "../snapshots/comparer.ts";
import type { SaveOrder } from "../snapshots/snapshot-keeper.ts";
import { Snapshots } from "../snapshots/snapshots.ts";

/** Each copy takes the space of a snapshot, until an operator deletes it. */
const COPIES_MAX = 3;

export class Repair {
  readonly #parts: ComparerParts;
  readonly #lineage: StoreLineage;
  /** The writers of the snapshots that were chosen since `begin`. One that is chosen again could not be loaded. */
  readonly #tried = new Set<string>();
  #isRecorded = false;
  #isSetAside = false;

  constructor(parts: ComparerParts, lineage: StoreLineage) {
    this.#parts = parts;
    this.#lineage = lineage;
  }

  /** Restores the doubts that the cluster has recorded about a store that starts with data. */
  async recall(): Promise<void> {
    const { keys, store, standing } = this.#parts;
    if (!store.hasDigest) return;
    const [records, dispute] = await Promise.all([keys.list<Vote>(this.#recordPrefix), readDispute(keys)]);
    if (records.size > 0) {
      const own = await this.#takeDigest();
      if ([...records.values()].some(({ digest }) => digest === own)) return standing.outvote();
    }
    if (dispute?.digestVersion !== store.digestVersion) return;
    // A built-in store remembers whether it was part of the tie.
    if (dispute.isTied === true && (store.custody === null || standing.isSuspect)) standing.contest();
    else standing.requireComparison(store.place.index);
  }

  async begin(): Promise<void> {
    const { keys, store, isReadOnly, warn } = this.#parts;
    this.#tried.clear();
    await this.#record(keys);
    if (!store.hasSnapshots) throw this.#halt('its store has no "load"');
    if (isReadOnly()) {
      await store.setAside();
      throw this.#halt("it may not write, and so cannot order a snapshot");
    }
    warn(
      `is outvoted: most replicas have other data. It answers nothing until it has set its data aside, and loaded their snapshot. Check that "apply" is deterministic, and that nothing else writes to the store.`,
    );
  }

  /** Must be called when the store is replaced. */
  finish(): void {
    this.#isRecorded = false;
    this.#isSetAside = false;
  }

  /** The replica may end as soon as it has learned of the verdict. */
  async leave(): Promise<void> {
    const { keys, standing, warnOfWrite } = this.#parts;
    if (!standing.isOutvoted || this.#isRecorded || this.#isSetAside) return;
    await this.#record(keys.forLastWords).catch((error: unknown) => warnOfWrite("could not record its doubt", error));
  }

  /** Waits without a limit, because the majority may be restarting. */
  async awaitSnapshot(): Promise<Snapshot> {
    const { keys, store } = this.#parts;
    const { clock } = keys.log.connection;
    for (let [polls, orderedMs] = [0, -Infinity]; ; polls++) {
      await this.#lineage.check(store.position);
      for (const snapshot of this.#lineage.manifest.snapshots) {
        if (!(await this.#mayReplaceStore(snapshot))) continue;
        this.#tried.add(snapshot.writer);
        return snapshot;
      }
      if (clock.nowMs() - orderedMs >= waitMs("saveBackoff") && (await this.#orderSnapshot()))
        orderedMs = clock.nowMs();
      await keys.pause(backoffMs(waitMs("handoverPoll") / 4, polls, waitMs("reportGap")));
    }
  }

  async setAside(): Promise<void> {
    const { keys, store } = this.#parts;
    if (this.#isSetAside) return;
    try {
      await (store.custody === null ? this.#saveToCluster() : store.setAside());
    } catch (error) {
      keys.signal.throwIfAborted();
      throw this.#halt(`its data could not be set aside (${reasonOf(error)})`, error);
    }
    this.#isSetAside = true;
  }

  /** Without the record, a restart still finds the dispute, and compares first. */
  async #record(keys: StoreKeys): Promise<void> {
    const record: Vote = { owner: keys.log.connection.owner, digest: await this.#takeDigest() };
    const refusal = await findRefusal(keys.write(this.#recordPrefix + this.#parts.id, record));
    this.#isRecorded = refusal === null || !keys.signal.aborted;
  }

  async #mayReplaceStore(snapshot: Snapshot): Promise<boolean> {
    const { keys, store } = this.#parts;
    if (this.#tried.has(snapshot.writer)) return false;
    if (this.#lineage.isSuperseded(store.position)) return true;
    // The snapshot of a lone writer may stem from this very store.
    return indexOf(snapshot) >= store.place.index && isConfirmed(keys, snapshot);
  }

  /** Returns false if an order that will do is still open. */
  async #orderSnapshot(): Promise<boolean> {
    const { keys, store, warnOfWrite } = this.#parts;
    const open = await keys.read<SaveOrder>(KEY.saveOrder);
    if (open !== null && open.id !== this.#lineage.manifest.order && open.index >= store.place.index) return false;
    const order: SaveOrder = { id: keys.log.connection.newId(), index: store.place.index };
    const refusal = await findRefusal(keys.write(KEY.saveOrder, order, STALL_MS));
    if (refusal !== null && !keys.signal.aborted) warnOfWrite("could not order a snapshot", refusal);
    return true;
  }

  async #saveToCluster(): Promise<void> {
    const { keys, store, id, warn } = this.#parts;
    const origin = { id, owner: keys.log.connection.owner, position: store.position };
    const head = JSON.stringify(origin);
    for (let slot = 1; slot <= COPIES_MAX; slot++) {
      const prefix = `${KEY.setAside}${slot}/`;
      if ((await keys.readText(`${prefix}head`)) !== null || !(await keys.swap(`${prefix}head`, null, head))) continue;
      try {
        const { bytes } = await new Snapshots(keys).putChunks(`${prefix}chunk/`, (await store.capture()).chunks);
        // A kill leaves a part of the copy, which must not pass for the whole.
        await keys.write(`${prefix}head`, { ...origin, bytes });
      } catch (error) {
        // The store still has the data, and the disks of the nodes may be full.
        await findRefusal(keys.forLastWords.removeSpan(spanOfPrefix(prefix), () => Promise.resolve(true)));
        throw error;
      }
      return warn(`has set its data aside in the cluster. ${this.#adviseOn(prefix)}`);
    }
    throw new Error(`the cluster keeps ${COPIES_MAX} earlier copies. ${this.#adviseOn(KEY.setAside)}`);
  }

  #adviseOn(prefix: string): string {
    const { keys } = this.#parts;
    const [tenant, start] = [`--keyspace log.${keys.logArgument} --tenant snapshots`, keys.prefix + prefix];
    return `Export them with "quorate kv export ${tenant} aside.jsonl ${start}", and delete them with "quorate kv del ${tenant} --prefix ${start}"`;
  }

  /** The record lies among the votes, so a trim deletes it. */
  get #recordPrefix(): string {
    const { index, revision } = this.#parts.store.place;
    return votesOf({ index, id: `outvoted-${revision ?? 0}` });
  }

  async #takeDigest(): Promise<string> {
    const { store } = this.#parts;
    return fingerprintOf(await store.digest(), store.digestVersion);
  }

  #halt(why: string, cause?: unknown): QuorateError {
    const { keys, store } = this.#parts;
    const message =
      `This replica of ${keys.title} is outvoted: most replicas have other data. It has halted, because ${why}. ` +
      "Its store is unchanged. Move it aside, and start with an empty one.";
    return new QuorateError("HALTED", message, { outcome: "not-applied", detail: { index: store.place.index }, cause });
  }
}
