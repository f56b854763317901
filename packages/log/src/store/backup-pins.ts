import type { Clock } from "@quorate/base";
import type { Snapshots } from "./snapshots.ts";

/** A backup that has not fetched its snapshot by then is taken to have failed. */
const HOLD_MS = 3_600_000;
/** The same for the time between two parts of a download. */
const NEXT_PART_MS = 60_000;

/** Pins the snapshots of a group that backups download. A client may vanish, so each pin has an end. */
export class BackupPins {
  readonly #group: number;
  readonly #snapshots: Snapshots;
  readonly #clock: Clock;
  /** By slot: the readers that wait for the checkpoint of a frozen state. */
  readonly #unwritten = new Map<number, (() => void)[]>();
  readonly #pins = new Map<number, { readonly untilMs: number; readonly release: () => void }>();

  constructor(group: number, snapshots: Snapshots, clock: Clock) {
    this.#group = group;
    this.#snapshots = snapshots;
    this.#clock = clock;
  }

  /** Announces a snapshot that a backup will download once it is written. */
  expect(slot: number): void {
    if (!this.#unwritten.has(slot)) this.#unwritten.set(slot, []);
  }

  /** Must be called when the snapshot of `slot` is durable, or never will be. */
  settle(slot: number): void {
    const readers = this.#unwritten.get(slot);
    if (readers === undefined) return;
    this.#unwritten.delete(slot);
    this.#pin(slot, HOLD_MS);
    for (const read of readers) read();
  }

  whenSettled(slot: number, read: () => void): void {
    const readers = this.#unwritten.get(slot);
    if (readers === undefined) read();
    else readers.push(read);
  }

  /** Without this, newer checkpoints would restart a slow download again and again. */
  pinForNextPart(slot: number): void {
    this.#pin(slot, NEXT_PART_MS);
  }

  release(slot: number): void {
    this.#pins.get(slot)?.release();
    this.#pins.delete(slot);
  }

  close(): void {
    for (const slot of [...this.#unwritten.keys()]) this.settle(slot);
    for (const slot of [...this.#pins.keys()]) this.release(slot);
  }

  #pin(slot: number, ms: number): void {
    const untilMs = this.#clock.nowMs() + ms;
    if (untilMs < (this.#pins.get(slot)?.untilMs ?? -Infinity)) return;
    const pin = this.#snapshots.pin(this.#group, slot, "backup");
    this.release(slot);
    const cancel = this.#clock.after(ms, () => this.release(slot), true);
    const release = (): void => {
      cancel();
      pin?.release();
    };
    this.#pins.set(slot, { untilMs, release });
  }
}
