/** After this many milliseconds, a recorded value no longer counts. */
const FADE_MS = 30_000;

/** The highest of the values that were recorded recently. Each value counts less and less (linearly). */
export class FadingMaximum {
  private value = 0;
  private recordedMs = 0;

  record(value: number, nowMs: number): void {
    if (value <= this.at(nowMs)) return;
    this.value = value;
    this.recordedMs = nowMs;
  }

  /** Returns the highest value at `nowMs`; 0 if none was recorded recently. */
  at(nowMs: number): number {
    if (this.value === 0) return 0;
    const remainingShare = 1 - (nowMs - this.recordedMs) / FADE_MS;
    if (remainingShare <= 0) this.value = 0;
    return this.value * remainingShare;
  }
}
