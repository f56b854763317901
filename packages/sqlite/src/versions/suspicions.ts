/** The reasons to compare one file with its replicas. Its seal keeps them, so that a restart does not clear it. */
import type { Suspicion } from "@quorate/sdk";

/** Nobody takes them from the store of a seed. */
const KEPT_MAX = 1000;

export class Suspicions {
  readonly #untaken: Suspicion[] = [];
  #isOpen = false;

  /** For the seal. The user is warned only once that a file was touched. */
  get note(): string {
    if (this.#untaken.some(({ kind }) => kind === "touched")) return "touched";
    return this.#isOpen ? "unverified" : "";
  }

  restore(note: string, path: string): void {
    const reason = `${path} had no checksum, and another program may have changed it`;
    if (note !== "") this.raise(note === "touched" ? { kind: note, reason } : { kind: "unverified" });
  }

  raise(suspicion: Suspicion): void {
    this.#isOpen = true;
    if (this.#untaken.length < KEPT_MAX) this.#untaken.push(suspicion);
  }

  take(): Suspicion[] {
    return this.#untaken.splice(0);
  }

  clearTaken(): void {
    this.#isOpen = this.#untaken.length > 0;
  }
}
