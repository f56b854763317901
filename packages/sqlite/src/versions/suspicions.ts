/** The reasons to compare one file with its replicas. Its seal keeps them, so that a restart does not clear it. */
import type { StoreCustody, Suspicion } from "@quorate/sdk";

/** Nobody takes them from the store of a seed. */
const KEPT_MAX = 1000;

/**
 * Part of the seal's format.
 * - `unaudited`: no reason for doubt, but no second replica has confirmed the data either.
 * - `doubted`: the file must be compared before it serves.
 * - `touched`: the same, and the user has not yet been warned that another program may have changed it.
 */
export const NOTE = { none: "", unaudited: "unverified", doubted: "doubted", touched: "touched" } as const;

export class Suspicions {
  /** As the file was found, until an audit refutes it. */
  flaw: ReturnType<StoreCustody["flaw"]> = null;
  readonly #untaken: Suspicion[] = [];
  #isOpen = false;

  /** @param isSuspect - whether the replica still doubts the file. */
  toNote(isSuspect: boolean): string {
    if (!isSuspect) return this.#isOpen ? NOTE.unaudited : NOTE.none;
    return this.#untaken.some(({ kind }) => kind === "touched") ? NOTE.touched : NOTE.doubted;
  }

  restore(note: string, path: string): void {
    if (note === NOTE.none) return;
    if (note !== NOTE.unaudited) this.flaw = note === NOTE.touched ? "touched" : "unverified";
    const reason = `${path} had no checksum, and another program may have changed it`;
    this.raise(note === NOTE.touched ? { kind: "touched", reason } : { kind: "unverified" });
  }

  raise(suspicion: Suspicion): void {
    this.#isOpen = true;
    if (this.#untaken.length < KEPT_MAX) this.#untaken.push(suspicion);
  }

  take(): Suspicion[] {
    return this.#untaken.splice(0);
  }

  /** For data that are right by definition: a seed, or a snapshot. */
  dismiss(): void {
    this.take();
    this.flaw = null;
  }

  clearTaken(): void {
    this.#isOpen = this.#untaken.length > 0;
    if (!this.#isOpen) this.flaw = null;
  }
}
