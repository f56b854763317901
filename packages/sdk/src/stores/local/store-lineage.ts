/**
 * Gives a store its positions, and decides whether a store with some position may follow the log (log rules 14, 15 and 18).
 *
 * A position names the log, the store, the entry, and the last decision that the store has obeyed. Each is checked.
 *
 * Invariant: a store is changed only if its position lies on the history of this log, or a seed has all of its writes.
 */
import { lacksRight, QuorateError } from "@quorate/base";
import { countReplacements } from "@quorate/kv";
import { type Lineage, parseLineage, parsePlace, type Place, positionOfPlace } from "../../logs/entries.ts";
import { offerOrigin, type Origin, otherLogError, readOrigin } from "../../logs/origin.ts";
import { areOfOneEra, wasInLog } from "../shared/history.ts";
import { KEY } from "../shared/key-names.ts";
import {
  findDecisionUpTo,
  findSeed,
  indexOf,
  type Manifest,
  NO_MANIFEST,
  readManifest,
  replaceManifest,
} from "../shared/manifest.ts";
import type { StoreKeys } from "../shared/store-keys.ts";
import { waitMs } from "../shared/waits.ts";

const WAYS_OUT =
  "The store is unchanged. Move it aside, and start with an empty one. Or make it the state of all replicas, with seed and replace: true.";

export class StoreLineage {
  manifest: Manifest = NO_MANIFEST;
  /** Null until a replica that may write has drawn it. */
  origin: Origin | null = null;
  readonly #keys: StoreKeys;
  /** From `countReplacements`, at the last `refresh`. */
  #cluster = 0;
  #lastRead: Promise<unknown> = Promise.resolve();

  constructor(keys: StoreKeys) {
    this.#keys = keys;
  }

  /** One read follows the other, so that an older answer never replaces a newer one. */
  refresh(): Promise<void> {
    const read = this.#lastRead.then(async () => {
      const cluster = countReplacements(this.#keys.log.connection.router);
      [this.manifest, this.origin] = [await readManifest(this.#keys), await readOrigin(this.#keys)];
      this.#cluster = cluster;
    });
    // The caller gets the error.
    this.#lastRead = read.catch(() => undefined);
    return read;
  }

  async ensureOrigin(): Promise<void> {
    if (this.origin !== null) return;
    await offerOrigin(this.#keys);
    await this.refresh();
  }

  /** Must be called between the read of entries and `at`. Another replica may have drawn the origin, or a restore lost it. */
  async confirmOrigin(): Promise<void> {
    if (this.origin === null || this.#cluster !== countReplacements(this.#keys.log.connection.router))
      await this.refresh();
  }

  /** Returns the lineage of a store that has the entries up to `index`. */
  readonly at = (index: number): Lineage | null => {
    const { origin, manifest } = this;
    const [store, decision] = [this.#keys.name, findDecisionUpTo(manifest, index)];
    // Unlike a reader, a store gets the origin for older entries too. A cluster that is made anew repeats their revisions.
    return origin === null ? null : { origin: origin.id, store, decision };
  };

  get isSeeded(): boolean {
    return findSeed(this.manifest) !== undefined;
  }

  isSkipped(entry: Place): boolean {
    const { decisions = [] } = this.manifest;
    return decisions.some(({ kind, position }) => kind === "skip" && position === positionOfPlace(entry));
  }

  /** Whether a seed replaces the state at `position`, which `check` has accepted. */
  isSuperseded(position: string): boolean {
    return parsePlace(position).index < indexOf(findSeed(this.manifest)) || this.#isWithinSeed(position);
  }

  /** Throws unless the store at `position` is this one, and has no entry that the log has lost. */
  async check(position: string): Promise<void> {
    await this.refresh();
    const { log, persist } = this.#keys;
    const place = parsePlace(position);
    if (place.index === 0 || this.#isWithinSeed(position)) return;
    this.#requireOwn(position);
    if ((await persist((options) => log.find(place, options))) === null) {
      const change = await persist((options) => log.explain(place, options));
      if (change !== null && change.code !== "TRIMMED") throw this.#lost(change.message, change.detail);
      if (change !== null && !(await wasInLog(this.#keys, place)))
        throw this.#lost(
          `The log was restored or has failed over, and is trimmed beyond the position ${position}. It may have lost that entry.`,
          change.detail,
        );
    }
    this.requireCurrent(position);
  }

  /** The part of `check` that needs no read. A running replica repeats it when it learns of a change. */
  requireCurrent(position: string): void {
    const { index } = parsePlace(position);
    if (index === 0 || this.#isWithinSeed(position)) return;
    this.#requireOwn(position);
    const [obeyed, decided] = [parseLineage(position)?.decision ?? 0, findDecisionUpTo(this.manifest, index)];
    if (obeyed === decided) return;
    if (obeyed < decided) {
      const why = `The store has applied entry ${decided} as it stands, but an operator has skipped it, or seeded the replicas there.`;
      throw this.#lost(why, { index: decided });
    }
    const message =
      `The store has followed a skip or seed at entry ${obeyed} that the cluster has lost, or that was never finished. ` +
      "It is unchanged, and may have the only copy of its data. Call seed with this store, and then replicate it.";
    throw new QuorateError("LOG_CHANGED", message, { outcome: "not-applied", detail: { index: obeyed } });
  }

  /** Whether `position` names another log, or another store. */
  isForeign(position: string): boolean {
    const lineage = parseLineage(position);
    return lineage !== null && (lineage.origin !== this.origin?.id || lineage.store !== this.#keys.name);
  }

  /** Whether the entries after `position` continue the state of its store, even if that has begun a seed in vain. */
  async isContinued(position: string): Promise<boolean> {
    const { log, persist } = this.#keys;
    const place = parsePlace(position);
    if (place.index === 0 || this.isForeign(position) || this.isSuperseded(position)) return false;
    return (await persist((options) => log.explain(place, options))) === null;
  }

  /** Returns whether the seed that `writer` has announced at the entry `index` takes effect. It ends one whose writer is gone. */
  async awaitSeed(index: number, writer: string): Promise<boolean> {
    for (const keys = this.#keys; ; await keys.pause(waitMs("seedPoll"))) {
      const isAlive = (await keys.readText(KEY.saving)) === writer;
      await this.refresh();
      const { manifest } = this;
      if (indexOf(findSeed(manifest)) >= index) return true;
      // A repeated marker follows a seed that has taken effect.
      if (manifest.writer !== writer || manifest.snapshots[0]?.writer === writer) return false;
      if (isAlive) continue;
      await replaceManifest(keys, manifest, { ...manifest, number: manifest.number + 1, writer: "" }).catch(
        (error: unknown) => {
          // A replica that may only read waits for one that may write.
          if (!lacksRight(error)) throw error;
        },
      );
    }
  }

  #requireOwn(position: string): void {
    const lineage = parseLineage(position);
    if (lineage === null) return;
    if (lineage.origin !== this.origin?.id) throw otherLogError(this.#keys.log, position, WAYS_OUT);
    if (lineage.store === this.#keys.name) return;
    const option = lineage.store === "" ? "without the option name" : `with the option name: "${lineage.store}"`;
    const message = `The position ${position} belongs to another store of this log. Replicate it ${option}.`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { cause: "other-store" } });
  }

  /** Whether the store that the last seed came from had passed `position`, so that replacing this one loses no write. */
  #isWithinSeed(position: string): boolean {
    const from = findSeed(this.manifest)?.from ?? "";
    if (from === "") return false;
    const [own, seed] = [parsePlace(position), parsePlace(from)];
    const [ownLineage, seedLineage] = [parseLineage(position), parseLineage(from)];
    // A position without an origin may be that of any log.
    if (ownLineage === null || ownLineage.origin !== seedLineage?.origin) return false;
    const isAlike = ownLineage.store === seedLineage.store && ownLineage.decision === seedLineage.decision;
    return isAlike && own.index <= seed.index && own.revision! <= seed.revision! && areOfOneEra(own, seed);
  }

  #lost(why: string, detail: QuorateError["detail"]): QuorateError {
    return new QuorateError("LOG_CHANGED", `${why} ${WAYS_OUT}`, { outcome: "not-applied", detail });
  }
}
