/**
 * Keeps the snapshots of a store in the cluster (log rules 11 and 12). A writer takes these steps:
 *
 * 1. It finishes the last step of an earlier writer, which may have died.
 * 2. It takes the key `saving`, and the next number in the manifest. That fences all earlier uploads.
 * 3. It deletes their chunks, and uploads its own.
 * 4. It publishes the snapshot if the manifest is unchanged.
 * 5. It trims the log to the previous snapshot, and deletes those before that one.
 *
 * Invariants:
 * - The newest snapshot has all its chunks, and the log has all entries after it, unless a failover has lost them.
 * - Each request may be repeated, or be applied late, without harm.
 */
import { crc32c, Knob, QuorateError, warn } from "@quorate/base";
import { limitWait, pause } from "@quorate/client";
import { type Keyspace, tenantsClient } from "@quorate/kv";
import { type Span, spanOfPrefix } from "@quorate/ranges";
import { parsePlace, type Place, positionOfPlace } from "./entries.ts";
import { isTooLarge, type Persist, persistUntil } from "./failures.ts";
import type { StoredLog } from "./stored-log.ts";

export interface Snapshot {
  readonly number: number;
  readonly writer: string;
  readonly position: string;
  readonly chunks: number;
  readonly bytes: number;
  /** CRC-32C of all bytes. */
  readonly checksum: number;
}

interface Manifest {
  readonly version: number;
  /** These two name the last upload that has begun. */
  readonly number: number;
  readonly writer: string;
  /** The newest comes first. */
  readonly snapshots: readonly Snapshot[];
}

/** The state of a store at one position. */
export interface Capture {
  readonly place: Place;
  readonly chunks: AsyncGenerator<Uint8Array, void, undefined>;
}

/** A chunk is missing or wrong. The snapshot may have been replaced while it was read. */
export class BrokenSnapshot extends Error {}

const NO_MANIFEST: Manifest = { version: 1, number: 0, writer: "", snapshots: [] };
export const SAVING_MS: Knob = new Knob("logs.savingMs", 30_000);
/** A stream that stands still must not keep the other replicas from saving. */
const STALL_MS = 600_000;
const PIECE_BYTES_MIN = 256;
const REST_MS_MAX = 200;
const DELETED_CHUNKS_MAX = 16;
const DIGEST_LIFETIME_MS = 86_400_000;

export class Snapshots {
  readonly #log: StoredLog;
  readonly #keys: Keyspace;
  readonly #signal: AbortSignal;
  readonly #persist: Persist;
  #pieceBytesMax = Infinity;

  constructor(log: StoredLog, signal: AbortSignal) {
    this.#log = log;
    this.#keys = tenantsClient(log.connection.router, log.keys.name).at("snapshots");
    this.#signal = signal;
    this.#persist = persistUntil(log.connection.clock, signal);
  }

  async list(): Promise<readonly Snapshot[]> {
    return (await this.#readManifest()).snapshots;
  }

  /** Throws `BrokenSnapshot` in place of the last chunk at the latest. */
  async *read(snapshot: Snapshot): AsyncGenerator<Uint8Array, void, undefined> {
    let checksum = 0;
    for (let part = 0; part < snapshot.chunks; part++) {
      const chunk = await this.#persist((options) => this.#keys.get(chunksOf(snapshot) + padded(part), options));
      if (chunk === null) throw new BrokenSnapshot(`the snapshot at ${snapshot.position} lacks chunk ${part}`);
      checksum = crc32c(chunk.value, checksum);
      if (part === snapshot.chunks - 1 && checksum !== snapshot.checksum)
        throw new BrokenSnapshot(`the snapshot at ${snapshot.position} has a wrong checksum`);
      yield chunk.value;
    }
  }

  /** Returns false if another replica is saving. `isDue` gets the newest snapshot. */
  async save(isDue: (newest: Snapshot | undefined) => boolean, capture: () => Promise<Capture>): Promise<boolean> {
    const manifest = await this.#readManifest();
    const usable = await this.#listUsable(manifest);
    await this.#cleanUp(manifest, usable[1]);
    if (!isDue(usable[0])) return true;
    const writer = this.#log.connection.newId();
    if (!(await this.#swap("saving", null, writer, SAVING_MS.value))) return false;
    const done = new AbortController();
    const renewing = this.#renew(writer, done.signal);
    const saving = this.#saveAs(writer, isDue, capture).finally(() => done.abort());
    await Promise.allSettled([saving, renewing]);
    const isSaved = await saving;
    await renewing;
    return isSaved;
  }

  /** Gives up the older snapshot, so that a full group has space for the next one. */
  async makeSpace(): Promise<void> {
    const manifest = await this.#readManifest();
    await this.#cleanUp(manifest, (await this.#listUsable(manifest))[0]);
  }

  /** Returns whether `digest` is that of the first replica that has reached `marker`. */
  offerDigest(marker: Place, digest: string): Promise<boolean> {
    return this.#swap(`digest/${positionOfPlace(marker)}`, null, digest, DIGEST_LIFETIME_MS);
  }

  async #renew(writer: string, done: AbortSignal): Promise<void> {
    while (!done.aborted) {
      await pause(this.#log.connection.clock, SAVING_MS.value / 3, done);
      if (!done.aborted) await this.#swap("saving", writer, writer, SAVING_MS.value);
    }
    await this.#persist((options) => this.#keys.compareAndSet("saving", writer, null, options));
  }

  async #saveAs(
    writer: string,
    isDue: (newest: Snapshot | undefined) => boolean,
    capture: () => Promise<Capture>,
  ): Promise<boolean> {
    const before = await this.#readManifest();
    const snapshots = await this.#listUsable(before);
    const [previous] = snapshots;
    if (!isDue(previous)) return true;
    const begun = { ...before, number: before.number + 1, writer, snapshots };
    if (!(await this.#replaceManifest(before, begun))) return false;
    await this.#cleanUp(begun);
    let snapshot: Snapshot;
    try {
      snapshot = await this.#upload(begun, await capture());
    } catch (error) {
      // The disks of the nodes may be full.
      await this.#delete(spanOfPrefix(chunksOf(begun)), () => Promise.resolve(true));
      throw error;
    }
    const published = { ...begun, snapshots: previous === undefined ? [snapshot] : [snapshot, previous] };
    if (!(await this.#replaceManifest(begun, published))) return false;
    await this.#cleanUp(published, previous);
    return true;
  }

  async #upload({ number, writer }: Manifest, { place, chunks }: Capture): Promise<Snapshot> {
    const snapshot = { number, writer, position: positionOfPlace(place), chunks: 0, bytes: 0, checksum: 0 };
    const prefix = chunksOf(snapshot);
    for await (const chunk of this.#unlessStalled(chunks)) {
      for (let offset = 0; offset < chunk.length; snapshot.chunks++)
        offset += await this.#putStart(prefix + padded(snapshot.chunks), chunk.subarray(offset));
      snapshot.bytes += chunk.length;
      snapshot.checksum = crc32c(chunk, snapshot.checksum);
    }
    // A backup from the middle of this upload has the same manifest.
    const { count } = await this.#persist((options) => this.#keys.count({ prefix }, options));
    const entry = await this.#persist((options) => this.#log.find(place, options));
    if (count !== snapshot.chunks || entry === null) throw new Error("another upload or a restore has displaced it");
    return snapshot;
  }

  async *#unlessStalled(chunks: Capture["chunks"]): Capture["chunks"] {
    const stalled = (): Error => new Error('the stream of "save" stands still');
    try {
      for (;;) {
        const next = await limitWait(this.#log.connection.clock, STALL_MS, this.#signal, chunks.next(), stalled);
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
    const { clock, sender } = this.#log.connection;
    const piece = bytes.subarray(0, this.#pieceBytesMax);
    const beganMs = clock.nowMs();
    try {
      await this.#persist((options) => sender.putUnwatched(this.#keys, key, piece, options));
    } catch (error) {
      if (!isTooLarge(error) || piece.length <= PIECE_BYTES_MIN) throw error;
      this.#pieceBytesMax = Math.ceil(piece.length / 2);
      return this.#putStart(key, bytes);
    }
    // Resting for as long leaves half of the group's time to other writers.
    await pause(clock, Math.min(REST_MS_MAX, clock.nowMs() - beganMs), this.#signal);
    return piece.length;
  }

  /** A failover may have lost the last entries of the log, or the last chunks. */
  async #listUsable({ snapshots }: Manifest): Promise<readonly Snapshot[]> {
    const usable: Snapshot[] = [];
    for (const snapshot of snapshots) {
      const prefix = chunksOf(snapshot) + padded(snapshot.chunks - 1);
      const { count } = await this.#persist((options) => this.#keys.count({ prefix }, options));
      const entry = await this.#persist((options) => this.#log.find(parsePlace(snapshot.position), options));
      if (count > 0 && entry !== null) usable.push(snapshot);
    }
    return usable;
  }

  /** Deletes the earlier uploads that `manifest` does not list, which nobody can publish any more, and trims the log. */
  async #cleanUp(manifest: Manifest, trimTo?: Snapshot): Promise<void> {
    const isCurrent = async (): Promise<boolean> =>
      JSON.stringify(await this.#readManifest()) === JSON.stringify(manifest);
    let from = 0;
    for (const { number } of [...manifest.snapshots.toReversed(), manifest]) {
      await this.#delete({ from: `chunk/${padded(from)}`, end: `chunk/${padded(number)}` }, isCurrent);
      from = number + 1;
    }
    if (trimTo === undefined) return;
    await this.#persist((options) => this.#log.deleteBefore(parsePlace(trimTo.position), options, isCurrent));
  }

  async #delete(span: Span, isJustified: () => Promise<boolean>): Promise<void> {
    const deletion = { span, stepKeysMax: DELETED_CHUNKS_MAX, isJustified };
    await this.#persist((options) => this.#log.connection.sender.deleteUnwatched(this.#keys, deletion, options));
  }

  async #readManifest(): Promise<Manifest> {
    const stored = await this.#persist((options) => this.#keys.get("manifest", options));
    const manifest = stored === null ? NO_MANIFEST : (JSON.parse(stored.text) as Manifest);
    if (manifest.version === NO_MANIFEST.version) return manifest;
    const message = `The snapshots of ${JSON.stringify(this.#log.name)} have format ${manifest.version}. Upgrade Quorate in this program.`;
    throw new QuorateError("LOG_NEWER", "not-applied", message);
  }

  #replaceManifest(old: Manifest, next: Manifest): Promise<boolean> {
    return this.#swap("manifest", old === NO_MANIFEST ? null : JSON.stringify(old), JSON.stringify(next));
  }

  /** A compare-and-set that also succeeds if an earlier attempt has. */
  async #swap(key: string, expected: string | null, value: string, ttlMs: number = 0): Promise<boolean> {
    const { swapped, found } = await this.#persist((options) =>
      this.#keys.compareAndSet(key, expected, value, { ...options, ttlMs }),
    );
    return swapped || found?.text === value;
  }
}

function chunksOf({ number, writer }: Pick<Snapshot, "number" | "writer">): string {
  return `chunk/${padded(number)}/${writer}/`;
}

function padded(number: number): string {
  return String(number).padStart(16, "0");
}
