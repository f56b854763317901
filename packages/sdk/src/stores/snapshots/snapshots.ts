/**
 * Keeps the snapshots of a store in the cluster (log rules 11 and 12). A writer takes these steps:
 *
 * 1. It finishes the last step of an earlier writer, which may have died.
 * 2. It takes the key `saving`, and the next number in the manifest. That fences all earlier uploads.
 * 3. It deletes their chunks, and uploads its own. Meanwhile the replicas compare their digests.
 * 4. It publishes the snapshot if nobody disputes it, and the manifest is unchanged.
 * 5. It trims the log to the previous snapshot, and deletes those before that one, as far as nobody else needs them.
 *
 * Invariants:
 * - The newest snapshot has all its chunks, and the log has all entries after it, unless a failover has lost them.
 * - The log is never trimmed to a snapshot that is disputed.
 * - Each request may be repeated, or be applied late, without harm.
 */
import { crc32c, warn } from "@quorate/base";
import { limitWait, pause } from "@quorate/client";
import { spanOfPrefix } from "@quorate/ranges";
import { padded, parsePlace, positionOfPlace } from "../../logs/entries.ts";
import { isOutOfSpace, isTooLarge } from "../../logs/failures.ts";
import type { Capture } from "../local/guarded-store.ts";
import { recordHistory } from "../shared/history.ts";
import { KEY, outcomesOf } from "../shared/key-names.ts";
import {
  chunksOf,
  findSeed,
  hasObeyed,
  indexOf,
  type Manifest,
  readManifest,
  replaceManifest,
  type Snapshot,
  withDecision,
} from "../shared/manifest.ts";
import { findRetention } from "../shared/retention.ts";
import { findRefusal, listReports } from "../shared/roster.ts";
import type { StoreKeys } from "../shared/store-keys.ts";
import { isDisputed } from "../shared/votes.ts";
import { STALL_MS, waitMs } from "../shared/waits.ts";
import type { Candidate } from "./comparer.ts";

/** What a replica contributes to `Snapshots.save`. */
export interface SnapshotWriter {
  /** @param order - the id of the last order to save that was carried out. */
  isDue(newest: Snapshot | undefined, order: string | undefined): boolean;
  isShortOfSpace(): boolean;
  /** `order` is the id of the order that the capture fulfils. Null means that it cannot be taken now. */
  capture(): Promise<OwnCandidate | null>;
}

interface OwnCandidate extends Candidate {
  readonly order?: string;
  /** False if the store is in doubt, or has been repaired since the capture. */
  isTrusted(): boolean;
}

/** A chunk is missing or wrong. The snapshot may have been replaced while it was read. */
export class BrokenSnapshot extends Error {}

const PIECE_BYTES_MIN = 256;
const REST_MS_MAX = 200;

export class Snapshots {
  /** Whether the last clean-up has spared something for a replica that joins, and so must be repeated. */
  isHeldBack = false;
  /** See `Retention.absent`. */
  absentStore: string | null = null;
  readonly #keys: StoreKeys;
  #pieceBytesMax = Infinity;

  constructor(keys: StoreKeys) {
    this.#keys = keys;
  }

  /** Throws `BrokenSnapshot` in place of the last chunk at the latest. */
  async *read(snapshot: Snapshot): AsyncGenerator<Uint8Array, void, undefined> {
    const { keyspace, prefix, persist } = this.#keys;
    let checksum = 0;
    for (let part = 0; part < snapshot.chunks; part++) {
      const chunk = await persist((options) => keyspace.get(prefix + chunksOf(snapshot) + padded(part), options));
      if (chunk === null) throw new BrokenSnapshot(`the snapshot at ${snapshot.position} lacks chunk ${part}`);
      checksum = crc32c(chunk.value, checksum);
      if (part === snapshot.chunks - 1 && checksum !== snapshot.checksum)
        throw new BrokenSnapshot(`the snapshot at ${snapshot.position} has a wrong checksum`);
      yield chunk.value;
    }
  }

  /** Returns false if it must be tried again soon, for instance because another replica is saving. */
  async save(source: SnapshotWriter): Promise<boolean> {
    const manifest = await readManifest(this.#keys);
    const usable = await this.#listUsable(manifest);
    await this.#cleanUp(manifest, usable[1]);
    if (!source.isDue(usable[0], manifest.order)) return true;
    if (source.isShortOfSpace()) await this.makeSpace(indexOf(usable[0]));
    return this.#asWriter((writer) => this.#saveAs(writer, source));
  }

  /**
   * Publishes a snapshot in place of all others (log rule 18). Returns false if another writer was in the way.
   *
   * @param capture - appends the marker of `writer`, and returns the state that it stands for.
   * @param from - see `Decision`.
   */
  seed(from: string, capture: (writer: string) => Promise<Candidate>): Promise<boolean> {
    return this.#asWriter(async (writer) => {
      const before = await readManifest(this.#keys);
      const begun = { ...before, number: before.number + 1, writer };
      const snapshot = await this.#begin(before, begun, async () => this.#upload(begun, await capture(writer)));
      if (snapshot === null) return false;
      const decision = { kind: "seed", position: snapshot.position, from } as const;
      const published = withDecision({ ...begun, snapshots: [snapshot] }, decision);
      if (!(await replaceManifest(this.#keys, begun, published))) return false;
      await this.#cleanUp(published);
      return true;
    });
  }

  /**
   * Gives up the older snapshot, so that a full group has space for the next one. Returns false if there is more to do later.
   *
   * @param indexMax - it waits if the newest snapshot is beyond this entry, which other replicas may not have reached.
   */
  async makeSpace(indexMax: number = Infinity): Promise<boolean> {
    const manifest = await readManifest(this.#keys);
    const [newest, older] = await this.#listUsable(manifest);
    if (indexOf(newest) > indexMax) return false;
    await this.#cleanUp(manifest, newest);
    if (older === undefined) return !this.isHeldBack;
    // The manifest still lists it, because a full disk would refuse that change.
    const { log, persist } = this.#keys;
    const isUseless = async (): Promise<boolean> =>
      (await persist((options) => log.first(options))).index > indexOf(older) + 1;
    await this.#keys.removeSpan(spanOfPrefix(chunksOf(older)), isUseless);
    return !this.isHeldBack;
  }

  /** Stores a stream in numbered keys that begin with `prefix`. */
  async putChunks(prefix: string, chunks: Capture["chunks"]): Promise<Pick<Snapshot, "chunks" | "bytes" | "checksum">> {
    const stored = { chunks: 0, bytes: 0, checksum: 0 };
    for await (const chunk of this.#unlessStalled(chunks)) {
      for (let offset = 0; offset < chunk.length; stored.chunks++)
        offset += await this.#putStart(this.#keys.prefix + prefix + padded(stored.chunks), chunk.subarray(offset));
      stored.bytes += chunk.length;
      stored.checksum = crc32c(chunk, stored.checksum);
    }
    return stored;
  }

  async #asWriter(write: (writer: string) => Promise<boolean>): Promise<boolean> {
    const writer = this.#keys.log.connection.newId();
    if (!(await this.#keys.swap(KEY.saving, null, writer, waitMs("savingLifetime")))) return false;
    const done = new AbortController();
    const renewing = this.#renew(writer, done.signal);
    const saving = write(writer).finally(() => done.abort());
    await Promise.allSettled([saving, renewing]);
    const isSaved = await saving;
    await renewing;
    return isSaved;
  }

  async #renew(writer: string, done: AbortSignal): Promise<void> {
    while (!done.aborted) {
      await pause(this.#keys.log.connection.clock, waitMs("savingRenewal"), done);
      if (!done.aborted) await this.#keys.swap(KEY.saving, writer, writer, waitMs("savingLifetime"));
    }
    // Another replica may stand still until the next snapshot, so a writer that closes must not leave the key to expire.
    if (this.#keys.signal.aborted) await findRefusal(this.#keys.forLastWords.swap(KEY.saving, writer, null));
    else await this.#keys.swap(KEY.saving, writer, null);
  }

  async #saveAs(writer: string, source: SnapshotWriter): Promise<boolean> {
    const before = await readManifest(this.#keys);
    const snapshots = await this.#listUsable(before);
    const [previous] = snapshots;
    if (!source.isDue(previous, before.order)) return true;
    const begun = { ...before, number: before.number + 1, writer, snapshots };
    let { order } = before;
    const snapshot = await this.#begin(before, begun, async () => {
      const candidate = await source.capture();
      if (candidate === null) return null;
      order = candidate.order ?? order;
      const uploaded = await this.#upload(begun, candidate);
      if (uploaded === null || !hasObeyed(begun, candidate.position)) return null;
      await this.#requireNewBytes(begun, uploaded);
      return candidate.isTrusted() ? uploaded : null;
    });
    if (snapshot === null) return false;
    const listed = previous === undefined ? [snapshot] : [snapshot, previous];
    const published = { ...begun, snapshots: listed, ...(order === undefined ? {} : { order }) };
    if (!(await replaceManifest(this.#keys, begun, published))) return false;
    // The upload has given slow replicas more time to vote on the previous one.
    await this.#cleanUp(published, previous && !(await isDisputed(this.#keys, previous)) ? previous : undefined);
    return true;
  }

  /** Fences the earlier uploads, and runs `upload`. If that returns no snapshot, its chunks go. */
  async #begin(before: Manifest, begun: Manifest, upload: () => Promise<Snapshot | null>): Promise<Snapshot | null> {
    if (!(await replaceManifest(this.#keys, before, begun))) return null;
    await this.#cleanUp(begun);
    let snapshot: Snapshot | null = null;
    try {
      snapshot = await upload();
      return snapshot;
    } finally {
      // The disks of the nodes may be full.
      if (snapshot === null) await this.#keys.removeSpan(spanOfPrefix(chunksOf(begun)), () => Promise.resolve(true));
    }
  }

  async #upload({ number, writer }: Manifest, { position, chunks, verdict }: Candidate): Promise<Snapshot | null> {
    const { log, keyspace, persist } = this.#keys;
    // It is awaited after the upload, whose own failure comes first.
    verdict.catch(() => undefined);
    const place = parsePlace(position);
    const stored = await this.putChunks(chunksOf({ number, writer }), chunks);
    const snapshot = { number, writer, position: positionOfPlace(place), ...stored };
    const prefix = this.#keys.prefix + chunksOf(snapshot);
    const evidence = await verdict;
    // A backup from the middle of this upload has the same manifest.
    const { count } = await persist((options) => keyspace.count({ prefix }, options));
    const entry = await persist((options) => log.find(place, options));
    if (count !== snapshot.chunks || entry === null) throw new Error("another upload or a restore has displaced it");
    return evidence === null ? null : { ...snapshot, ...evidence };
  }

  /** A snapshot contains its position, so equal bytes at two positions are useless. */
  async #requireNewBytes(begun: Manifest, { position, bytes, checksum }: Snapshot): Promise<void> {
    const [previous] = begun.snapshots;
    if (previous?.checksum !== checksum || previous.bytes !== bytes || previous.position === position) return;
    const { log, persist } = this.#keys;
    // New replicas can then apply the whole log instead.
    if (findSeed(begun) === undefined && (await persist((options) => log.first(options))).index === 1)
      await replaceManifest(this.#keys, begun, { ...begun, snapshots: [] });
    throw new Error(`"save" has returned the same bytes as at entry ${indexOf(previous)}, so they lack the position`);
  }

  async *#unlessStalled(chunks: Capture["chunks"]): Capture["chunks"] {
    const { log, signal } = this.#keys;
    const stalled = (): Error => new Error('the stream of "save" stands still');
    try {
      for (;;) {
        const next = await limitWait(log.connection.clock, STALL_MS, signal, chunks.next(), stalled);
        if (next.done === true) return;
        yield next.value;
      }
    } finally {
      // A stream that stands still does not end either.
      chunks.return().catch(warn);
    }
  }

  /** Stores as much of `bytes` as a command may have, and returns how much that is. */
  async #putStart(key: string, bytes: Uint8Array): Promise<number> {
    const { log, keyspace, persist } = this.#keys;
    const { clock, sender } = log.connection;
    const piece = bytes.subarray(0, this.#pieceBytesMax);
    const beganMs = clock.nowMs();
    try {
      await persist((options) => sender.putUnwatched(keyspace, key, piece, options));
    } catch (error) {
      if (!isTooLarge(error) || piece.length <= PIECE_BYTES_MIN) throw error;
      this.#pieceBytesMax = Math.ceil(piece.length / 2);
      return this.#putStart(key, bytes);
    }
    // Resting for as long leaves half of the group's time to other writers.
    await this.#keys.pause(Math.min(REST_MS_MAX, clock.nowMs() - beganMs));
    return piece.length;
  }

  /** A failover may have lost the last entries of the log, or the last chunks. And a late vote may dispute a snapshot. */
  async #listUsable({ snapshots }: Manifest): Promise<readonly Snapshot[]> {
    const { log, keyspace, persist } = this.#keys;
    const usable: Snapshot[] = [];
    for (const snapshot of snapshots) {
      const prefix = this.#keys.prefix + chunksOf(snapshot) + padded(snapshot.chunks - 1);
      const { count } = await persist((options) => keyspace.count({ prefix }, options));
      const entry = await persist((options) => log.find(parsePlace(snapshot.position), options));
      if (count > 0 && entry !== null && !(await isDisputed(this.#keys, snapshot))) usable.push(snapshot);
    }
    return usable;
  }

  /** Deletes the earlier uploads that `manifest` does not list, which nobody can publish any more, and trims the log. */
  async #cleanUp(manifest: Manifest, trimTo?: Snapshot): Promise<void> {
    const keys = this.#keys;
    const isCurrent = async (): Promise<boolean> =>
      JSON.stringify(await readManifest(keys)) === JSON.stringify(manifest);
    const listed = [...manifest.snapshots, manifest].map(({ number }) => number);
    const loaded = [...(await listReports(keys)).values()].flatMap(({ holds }) => holds?.number || []);
    const held = loaded.filter((number) => number < manifest.number && !listed.includes(number));
    this.isHeldBack = held.length > 0;
    let from = 0;
    for (const number of [...new Set([...listed, ...held])].sort((one, other) => one - other)) {
      await keys.removeSpan({ from: KEY.chunks + padded(from), end: KEY.chunks + padded(number) }, isCurrent);
      from = number + 1;
    }
    if (trimTo === undefined) return;
    await keys.removeSpan({ from: KEY.votes, end: KEY.votes + padded(indexOf(trimTo)) }, isCurrent);
    const { kept, isHeld, absent } = await findRetention(keys, parsePlace(trimTo.position));
    this.isHeldBack ||= isHeld;
    this.absentStore = absent;
    if (kept === null) return;
    await keys.removeSpan({ from: KEY.outcomes, end: outcomesOf(kept.index) }, isCurrent);
    await recordHistory(keys, kept).catch((error: unknown) => {
      // Only the trim can make space. Positions without a record are judged more strictly.
      if (!isOutOfSpace(error)) throw error;
    });
    await keys.persist((options) => keys.log.deleteBefore(kept, options, isCurrent));
  }
}
