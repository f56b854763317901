const SAMPLES_MAX = 128;

/** Remembers roughly when the slots were chosen that the standby lacks. */
export class LagTimes {
  private samples: { readonly chosenTo: number; readonly atMs: number }[] = [];

  record(chosenTo: number, standbyTo: number, nowMs: number): void {
    while (this.samples.length > 0 && this.samples[0]!.chosenTo <= standbyTo) this.samples.shift();
    if (chosenTo <= (this.samples.at(-1)?.chosenTo ?? standbyTo)) return;
    if (this.samples.length === SAMPLES_MAX) this.samples = this.samples.filter((_, index) => index % 2 === 0);
    this.samples.push({ chosenTo, atMs: nowMs });
  }

  /** Returns how long ago the slot after `slot` was chosen, in milliseconds. */
  ageAbove(slot: number, nowMs: number): number {
    return nowMs - (this.samples.find(({ chosenTo }) => chosenTo > slot)?.atMs ?? nowMs);
  }
}
