import { crc32c, QuorateError } from "@quorate/base";
import type { Composite, FrozenMachine } from "@quorate/machine";
import type { Details, StateDigest } from "../../transport/fault-messages.ts";

const CHUNK_BYTES = 64 << 10;
/** The name under which an audit lists the digest of all results. No machine can have it. */
export const RESULTS = "";

/** The checksums of a replica's state after one slot. They are computed over several turns. */
export class Audit {
  readonly slot: number;
  readonly revision: number;
  /** The round and the keeper of the dispute at `slot` (see `MachineStops`). */
  readonly round: number;
  readonly keeper: number | null;
  readonly startedMs: number;
  /** Whether it covers all machines, or only those that are audited often. */
  readonly isFull: boolean;
  readonly digests: StateDigest[];
  /** The digests of the peers, by node. */
  readonly reports: Map<number, readonly StateDigest[]> = new Map();
  /** The digests of the majority, if the log has them. */
  seal: readonly StateDigest[] | null = null;
  /** `Audits.agreedTo` when this audit began. */
  agreedToBefore = 0;
  /** How the last judgement has found it to differ; null if none has. */
  dissentKind: string | null = null;
  /** The number of bytes that were read so far. */
  bytes = 0;
  /** How long it has taken so far to freeze and read the state. */
  ms = 0;
  readonly #names = new Map<number, string>();
  /** The machines that the log could stop. */
  readonly #stoppable: readonly string[];
  readonly #unread: FrozenMachine[];
  #checksum = 0;
  readonly #keys = new Map<string, KeyDigests>();

  constructor(slot: number, composite: Composite, isFull: boolean, nowMs: number) {
    this.slot = slot;
    this.revision = composite.revision;
    this.round = composite.stops?.round ?? 0;
    this.keeper = composite.stops?.keeper ?? null;
    this.startedMs = nowMs;
    this.isFull = isFull;
    this.digests = [[this.#idOf(RESULTS), composite.digest >>> 0]];
    this.#unread = [...(composite.freezeMachines?.(isFull) ?? [])];
    this.#stoppable = this.#unread.flatMap(({ name, tally }) => (tally === undefined ? [] : name));
    for (const { name, parts } of this.#unread) if (parts !== null) this.#keys.set(name, new KeyDigests(parts));
  }

  get isComplete(): boolean {
    return this.#unread.length === 0;
  }

  /** Reads about `bytesMax` more bytes of the state. Returns how many it has read. */
  read(bytesMax: number): number {
    const bytesBefore = this.bytes;
    while (this.#unread.length > 0 && this.bytes - bytesBefore < bytesMax) {
      const { name, image, sums, tally = 0 } = this.#unread[0]!;
      try {
        if (sums?.totals === null) {
          this.bytes += sums.read(bytesMax);
          this.#checksum = crc32c(sums.totals ?? new Uint8Array(0));
          continue;
        }
        const chunk = image.next(CHUNK_BYTES);
        if (chunk !== null) {
          this.#checksum = crc32c(chunk, this.#checksum);
          this.bytes += chunk.length;
          continue;
        }
        this.digests.push([this.#idOf(name), (this.#checksum ^ tally) >>> 0]);
      } catch (thrown) {
        // The composite has reported the fault. A machine without an image is not compared.
        if (!(thrown instanceof QuorateError)) throw thrown;
      }
      image.release();
      sums?.release();
      this.#unread.shift();
      this.#checksum = 0;
    }
    return this.bytes - bytesBefore;
  }

  /** Returns the name of a machine whose digest differs in `other`, else `RESULTS` if these differ, else null. */
  findDifference(other: readonly StateDigest[]): string | null {
    const names = this.#listDiffering(other);
    return names.find((name) => name !== RESULTS) ?? names[0] ?? null;
  }

  /** Returns the machines that differ in `other`, and that the log could stop (stop rule 2). */
  listSuspects(other: readonly StateDigest[]): readonly string[] {
    return this.#listDiffering(other).filter((name) => this.#stoppable.includes(name));
  }

  #listDiffering(other: readonly StateDigest[]): readonly string[] {
    return findDiffering(this.digests, other).map((id) => this.#names.get(id)!);
  }

  /** Returns the checksums of up to `count` keys, from key number `from` on; null if it has none. */
  readKeys(machine: string, from: number, count: number): Details["digests"] | null {
    return this.#keys.get(machine)?.read(from, count) ?? null;
  }

  /** Frees the frozen state. */
  release(): void {
    for (const { image, sums } of this.#unread) {
      image.release();
      sums?.release();
    }
    for (const keys of this.#keys.values()) keys.release();
    this.#keys.clear();
  }

  #idOf(name: string): number {
    const id = crc32c(new TextEncoder().encode(name)) >>> 0;
    this.#names.set(id, name);
    return id;
  }
}

/** Returns the machines that both lists have, with different digests. */
export function findDiffering(one: readonly StateDigest[], other: readonly StateDigest[]): readonly number[] {
  const others = new Map(other);
  return one.filter(([id, digest]) => (others.get(id) ?? digest) !== digest).map(([id]) => id);
}

/** The checksums of the keys of a frozen state. Only those that somebody asks for are computed. */
class KeyDigests {
  readonly #parts: NonNullable<FrozenMachine["parts"]>;
  #iterator: Iterator<readonly [string, Uint8Array]> | null = null;
  readonly #digests: Details["digests"][number][] = [];

  constructor(parts: NonNullable<FrozenMachine["parts"]>) {
    this.#parts = parts;
  }

  read(from: number, count: number): Details["digests"] | null {
    try {
      this.#iterator ??= this.#parts[Symbol.iterator]();
      while (this.#digests.length < from + count) {
        const next = this.#iterator.next();
        if (next.done === true) break;
        this.#digests.push([next.value[0], crc32c(next.value[1]) >>> 0]);
      }
    } catch {
      // The report of the difference then names commands instead of a key.
      return null;
    }
    return this.#digests.slice(from, from + count);
  }

  release(): void {
    (this.#iterator ?? this.#parts[Symbol.iterator]()).return?.();
  }
}
