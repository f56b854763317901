/**
 * The changes of a host's files that a power loss may still undo. It models a journaling file system with delayed allocation:
 *
 * 1. Changes of metadata (names and attributes) become durable in their order, and each one whole.
 * 2. The writes to a file become durable in their order, independently of its name and of other files. The last may be torn.
 * 3. `fsync` makes a file's writes durable, and all metadata up to the last change of that file or directory. It
 *    covers only the changes from before its start.
 * 4. Writeback makes each change durable after 30 seconds.
 *
 * Invariant: what a power loss keeps is durable.
 */
import type { Random } from "../../world/facts/random.ts";
import type { Inode, Undo } from "./inodes.ts";

const WRITEBACK_MS = 30_000;

interface Change {
  readonly atMs: number;
  readonly undo: Undo;
}

interface MetadataChange extends Change {
  /** Such as `the rename to`, which precedes the path in a report. */
  readonly what: string;
  readonly path: string;
  readonly inodes: readonly Inode[];
}

interface DataChange extends Change {
  /** Like `undo`, but keeps this share of the bytes. */
  readonly tear?: (share: number) => void;
}

export interface Loss {
  readonly what: string;
  readonly path: string;
}

export class Journal {
  readonly nowMs: () => number;
  readonly #metadata: MetadataChange[] = [];
  readonly #data = new Map<Inode, DataChange[]>();
  #nextWritebackMs = 0;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  get isEmpty(): boolean {
    return this.#metadata.length === 0 && this.#data.size === 0;
  }

  addMetadata(change: Omit<MetadataChange, "atMs">): void {
    this.#writeBack();
    this.#metadata.push({ ...change, atMs: this.nowMs() });
  }

  addData(file: Inode, change: Omit<DataChange, "atMs">): void {
    this.#writeBack();
    this.#data.getOrInsert(file, []).push({ ...change, atMs: this.nowMs() });
  }

  sync(inode: Inode, beganMs: number = Infinity): void {
    const later = this.#data.get(inode)?.filter(({ atMs }) => atMs > beganMs) ?? [];
    if (later.length === 0) this.#data.delete(inode);
    else this.#data.set(inode, later);
    const last = this.#metadata.findLastIndex(({ atMs, inodes }) => atMs <= beganMs && inodes.includes(inode));
    this.#metadata.splice(0, 1 + last);
  }

  /** Returns the lost data first, and then the lost metadata, the latest first. */
  cutPower(random: Random): Loss[] {
    this.#writeBack();
    if (this.isEmpty) return [];
    // Metadata that outlives its data does the most harm.
    const { length } = this.#metadata;
    const keptMetadata = random.pick([0, length, length, random.below(length + 1)]);
    const lostMetadata = this.#metadata.splice(0).slice(keptMetadata).reverse();
    for (const { undo } of lostMetadata) undo();
    const lostData: Loss[] = [];
    for (const [file, changes] of this.#data) {
      const kept = random.pick([0, 0, changes.length - 1, random.below(changes.length + 1)]);
      const [first, ...later] = changes.slice(kept);
      if (first === undefined) continue;
      for (const { undo } of later.reverse()) undo();
      const isTorn = first.tear !== undefined && random.fraction() < 0.25;
      if (isTorn) first.tear(random.fraction());
      else first.undo();
      const what = isTorn ? "a part of the unsynced data of" : "unsynced data of";
      if (file.status.nlink > 0) lostData.unshift({ what, path: file.path });
    }
    this.#data.clear();
    return [...lostData, ...lostMetadata];
  }

  /** Does its work at most once a second. */
  #writeBack(): void {
    const nowMs = this.nowMs();
    if (nowMs < this.#nextWritebackMs) return;
    this.#nextWritebackMs = nowMs + 1000;
    const dropOld = (changes: Change[]): void =>
      void changes.splice(0, 1 + changes.findLastIndex(({ atMs }) => atMs <= nowMs - WRITEBACK_MS));
    dropOld(this.#metadata);
    for (const [file, changes] of this.#data) {
      dropOld(changes);
      if (changes.length === 0) this.#data.delete(file);
    }
  }
}
