import type { QuorateError } from "@quorate/base";
import type { Composite, Restore } from "@quorate/machine";
import type { SnapshotRows } from "../../store/snapshot-rows.ts";
import type { SnapshotHead } from "../../wal/group-log.ts";
import type { ReplicaContext, ReplicaSnapshots } from "../context/replica-context.ts";

/**
 * Restores state machines from the chunks of a snapshot. The machines that run now are not
 * affected. If a machine throws, the error is kept until `end`, so that reading from disk is not
 * interrupted.
 */
export class ImageReader {
  /** The rows that the image leaves out; null if it has all. */
  readonly files: SnapshotRows | null;
  readonly #restore: Restore<Composite>;
  #thrown: { readonly error: unknown } | null = null;

  constructor(restore: Restore<Composite>, files: SnapshotRows | null = null) {
    this.files = files;
    this.#restore = restore;
  }

  push(chunk: Uint8Array): void {
    if (this.#thrown !== null) return;
    try {
      this.#restore.push(chunk);
    } catch (error) {
      this.#thrown = { error };
    }
  }

  /**
   * Returns the restored state machines. Throws the error of a machine that could not read its
   * chunk.
   */
  end(): Composite {
    if (this.#thrown !== null) throw this.#thrown.error;
    return this.#restore.end();
  }
}

/** Reads the newest snapshot of a group, without its rows if the new state can leave them on disk. */
export function readState(
  {
    group,
    snapshots,
    rowStore,
  }: Pick<ReplicaContext, "group" | "rowStore"> & { snapshots: Pick<ReplicaSnapshots, "read"> },
  composite: Composite,
  done: (error: QuorateError | null, head: SnapshotHead | null, image: ImageReader) => void,
): void {
  const files = composite.restoreOver === undefined ? null : rowStore.open(group);
  const image = new ImageReader(files === null ? composite.restore() : composite.restoreOver!(files), files);
  snapshots.read(
    group,
    (chunk) => image.push(chunk),
    (error, head) => done(error, head, image),
    files !== null,
  );
}
