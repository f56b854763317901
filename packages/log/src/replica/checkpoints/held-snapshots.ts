import type { Image } from "@quorate/machine";
import type { SnapshotHead } from "../../wal/group-log.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { CapturedRows } from "../apply/stored-rows.ts";

/** A backup that has not fetched its snapshot by then is taken to have failed. */
const HOLD_MS = 3_600_000;
/** The same for the time between two parts of a download. */
const NEXT_PART_MS = 60_000;

/** The state at one slot, before it is written. */
export interface CapturedState {
  readonly head: SnapshotHead;
  readonly image: Image | CapturedRows;
  /** See `Composite.describeFormats`. */
  readonly formats: string;
}

/** The states that backups have frozen. Each becomes the next checkpoint, whose file stays until it was read. */
export class HeldSnapshots {
  /** Waits for its checkpoint to begin; null if none does. */
  frozen: CapturedState | null = null;
  readonly #context: ReplicaContext;
  /** The readers that wait for a file, by slot. */
  readonly #unwritten = new Map<number, (() => void)[]>();
  readonly #releases = new Map<number, { readonly untilMs: number; readonly release: () => void }>();

  constructor(context: ReplicaContext) {
    this.#context = context;
  }

  add(state: CapturedState): void {
    this.frozen = state;
    if (!this.#unwritten.has(state.head.slot)) this.#unwritten.set(state.head.slot, []);
  }

  /** Must be called when the snapshot of `slot` is durable, or never will be. */
  settle(slot: number): void {
    const readers = this.#unwritten.get(slot);
    if (readers === undefined) return;
    this.#unwritten.delete(slot);
    this.#hold(slot, HOLD_MS);
    for (const read of readers) read();
  }

  /** Keeps a file that is being downloaded. Otherwise, newer checkpoints would restart a slow download again and again. */
  holdForNextPart(slot: number): void {
    this.#hold(slot, NEXT_PART_MS);
  }

  #hold(slot: number, ms: number): void {
    const { snapshots, clock, group } = this.#context;
    const untilMs = clock.nowMs() + ms;
    if (untilMs < (this.#releases.get(slot)?.untilMs ?? -Infinity)) return;
    const releaseFile = snapshots.retain(group, slot);
    this.release(slot);
    const cancel = clock.after(ms, () => this.release(slot), true);
    const release = (): void => {
      cancel();
      releaseFile();
    };
    this.#releases.set(slot, { untilMs, release });
  }

  whenSettled(slot: number, read: () => void): void {
    const readers = this.#unwritten.get(slot);
    if (readers === undefined) read();
    else readers.push(read);
  }

  release(slot: number): void {
    this.#releases.get(slot)?.release();
    this.#releases.delete(slot);
  }

  close(): void {
    this.frozen?.image.release();
    this.frozen = null;
    for (const slot of [...this.#unwritten.keys()]) this.settle(slot);
    for (const slot of [...this.#releases.keys()]) this.release(slot);
  }
}
