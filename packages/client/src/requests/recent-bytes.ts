/** After this many milliseconds, bytes count half. */
const HALF_LIFE_MS = 1000;

/** Returns how much `bytes` still count after `ageMs` milliseconds. */
export function reduceBytes(bytes: number, ageMs: number): number {
  return bytes * 0.5 ** (ageMs / HALF_LIFE_MS);
}

/** Measures how many bytes a group has recently sent. */
export class RecentBytes {
  #bytes = 0;
  #reducedMs = 0;

  add(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Reduces the number of bytes by the time since the last call, and returns it. */
  reduce(nowMs: number): number {
    this.#bytes = reduceBytes(this.#bytes, nowMs - this.#reducedMs);
    this.#reducedMs = nowMs;
    return this.#bytes;
  }
}
