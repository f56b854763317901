/** Reads a damaged snapshot of a stopped node with the help of the other folders (rule 58). */
import { concatenate, QuorateError } from "@quorate/base";
import type { Composite } from "@quorate/machine";
import type { Disk, Done } from "../disk/disk.ts";
import { readerOf, type ReadFile, type Reads, runReads, type Writes } from "../format/file-reads.ts";
import type { Push } from "../format/image-chunks.ts";
import { type Choices, chooseGuesses, type Mend, type RowCopy, toleratingDamage, writeMended } from "../format/mend.ts";
import type { Part } from "../format/part.ts";
import { readWhole, type SnapshotFile } from "../format/read-snapshot.ts";
import { writePart } from "../format/write-part.ts";
import { ImageReader } from "../store/image-reader.ts";
import { SNAPSHOT_DEFAULTS } from "../store/limits.ts";
import type { Snapshot } from "../store/snapshot-chain.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { type ReadableState, readReadableState } from "./readable-rows.ts";

const { chunkBytes } = SNAPSHOT_DEFAULTS;

/** The newest snapshot of a group in one folder. */
export interface StoredCopy {
  readonly disk: Disk;
  readonly snapshot: Snapshot;
}

export interface MendCopiesOptions {
  readonly cluster: string;
  /** Any state of the group. It is not changed. */
  readonly machine: Composite;
  /** Applies the entries after `head` to its state, up to `slotTo` at most. Returns the last slot. */
  replay(composite: Composite, head: SnapshotHead, slotTo: number): number;
}

/** Passes the state of `damaged` to `push`, as a read of an intact snapshot would. Errors: `LOG_CORRUPT`. */
export function readMended(
  damaged: StoredCopy,
  others: readonly StoredCopy[],
  options: MendCopiesOptions,
  push: Push,
  done: Done,
): void {
  const { files, read } = joinCopies([damaged, ...others]);
  runReads(new CopyMender(files, options).readFirst(push), read, done);
}

/** Reads what is left of `damaged` if it cannot be mended. */
export function readUnmended(
  damaged: StoredCopy,
  others: readonly StoredCopy[],
  cluster: string,
  blank: Composite,
  done: Done<ReadableState>,
): void {
  const { files, read } = joinCopies([damaged, ...others]);
  runReads(readReadableState({ files: files[0]!, donors: files.slice(1).map(toRowCopy) }, cluster, blank), read, done);
}

/** Returns the files of each copy, under paths that begin with its number, and a function that reads these paths. */
function joinCopies(copies: readonly StoredCopy[]): { files: (readonly SnapshotFile[])[]; read: ReadFile } {
  const files = copies.map(({ snapshot }, index) =>
    snapshot.files.map((file) => {
      const path = `${index}:${file.path}`;
      return { ...file, path, parts: file.parts.map((part) => ({ ...part, path })) };
    }),
  );
  const read: ReadFile = (wanted, done) => {
    const [index, path] = wanted.path.split(":");
    readerOf(copies[Number(index)]!.disk)({ ...wanted, path: path! }, done);
  };
  return { files, read: toleratingDamage(read) };
}

class CopyMender {
  /** The files of each copy. */
  readonly #copies: readonly (readonly SnapshotFile[])[];
  readonly #options: MendCopiesOptions;
  /** The parts that exist only in memory, by path. */
  readonly #written = new Map<string, Uint8Array>();
  #writtenCount = 0;

  constructor(copies: readonly (readonly SnapshotFile[])[], options: MendCopiesOptions) {
    this.#copies = copies;
    this.#options = options;
  }

  *readFirst(push: Push): Reads<void> {
    const { cluster } = this.#options;
    const [files, ...others] = this.#copies as [readonly SnapshotFile[], ...(readonly SnapshotFile[])[]];
    const donors = others.map(toRowCopy);
    const older = others.filter(([newest]) => newest!.head.slot < files[0]!.head.slot);
    for (;;) {
      let choices: Choices;
      try {
        choices = yield* this.#run(chooseGuesses({ files, donors }, cluster));
      } catch (thrown) {
        const next = older.shift();
        if (next === undefined || !(thrown instanceof QuorateError)) throw thrown;
        donors.push(...(yield* this.#advance(next, files[0]!.head)));
        continue;
      }
      return yield* this.#restore({ files, donors }, choices, push);
    }
  }

  /**
   * Brings an older copy to `target` by the log, because the missing rows may have changed in between. It has to guess
   * its own missing rows, which spoils only the rows that depend on these.
   */
  *#advance(files: readonly SnapshotFile[], target: SnapshotHead): Reads<RowCopy[]> {
    const { cluster, machine, replay } = this.#options;
    const donors = this.#copies.filter((other) => other !== files).map(toRowCopy);
    const reader = new ImageReader(machine.restore());
    try {
      yield* this.#restore({ files, donors }, null, (chunk) => reader.push(chunk));
      const composite = reader.end();
      const slot = replay(composite, files[0]!.head, target.slot);
      const { image, tables } = composite.rows!.capture(false);
      const content = { image, tables, merged: [], previous: null };
      return [{ slot, parts: [yield* this.#write(writePart(cluster, target, content, chunkBytes))] }];
    } catch {
      // Machines may refuse a guessed state in any way. The caller then reports the rows that it still lacks.
      return [];
    }
  }

  *#restore(mend: Mend, choices: Choices | null, push: Push): Reads<void> {
    const { cluster } = this.#options;
    const part = yield* this.#write(writeMended(mend, choices, cluster, chunkBytes));
    const file = { path: part.path, bytes: part.bytes, head: mend.files[0]!.head, parts: [part] };
    yield* this.#run(readWhole([file], cluster, push));
    this.#written.delete(part.path);
  }

  *#write(writes: Writes<Part>): Reads<Part> {
    const output: Uint8Array[] = [];
    const part = { ...(yield* this.#run(writes, output)), path: `memory ${++this.#writtenCount}` };
    this.#written.set(part.path, concatenate(output));
    return part;
  }

  /** Collects what `steps` writes, and answers its reads of memory. */
  *#run<T>(steps: Writes<T>, output: Uint8Array[] = []): Reads<T> {
    let step = steps.next();
    while (step.done !== true) {
      const { value } = step;
      if ("path" in value) {
        const kept = this.#written.get(value.path)?.subarray(value.position, value.position + value.bytes);
        step = steps.next(kept ?? (yield value));
      } else {
        for (const bytes of value) output.push(bytes);
        step = steps.next();
      }
    }
    return step.value;
  }
}

function toRowCopy(files: readonly SnapshotFile[]): RowCopy {
  return { slot: files[0]!.head.slot, parts: files.flatMap(({ parts }) => parts) };
}
