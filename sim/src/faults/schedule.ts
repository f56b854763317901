import { type Fault, type FaultKind, FAULT_NODE_MAX } from "../world/facts/fault.ts";
import * as fc from "fast-check";
import { generateValue } from "../world/generate-value.ts";

/**
 * Returns a generator of random fault schedules (an arbitrary of fast-check) for a load phase of
 * `seconds`. `gapMs` is the mean time between two faults.
 */
export function arbitrarySchedule(
  kinds: readonly FaultKind[],
  seconds: number,
  gapMs: number,
): fc.Arbitrary<readonly Fault[]> {
  if (kinds.length === 0) return fc.constant([]);
  const fault = fc.record({
    kind: fc.constantFrom(...kinds),
    gapMs: fc.nat({ max: 2 * gapMs }),
    // Most faults are short; some outlast elections and sessions. On average about two are active
    // at a time.
    forMs: fc.oneof(fc.nat({ max: 300 }), fc.nat({ max: 2 * gapMs }), fc.nat({ max: Math.min(8 * gapMs, 12_000) })),
    node: fc.nat({ max: FAULT_NODE_MAX }),
    peer: fc.nat({ max: FAULT_NODE_MAX }),
    randomBits: fc.nat({ max: 0x7fff_ffff }),
  });
  const length = Math.min(400, Math.ceil((seconds * 1000) / gapMs));
  return fc.array(fault, { minLength: length, maxLength: length });
}

/**
 * Returns the fault schedule of a seed. Its numbers are drawn without fast-check's bias toward
 * small ones, because a fault with a duration near 0 has no effect.
 *
 * @param fromMs - delays all faults by this many milliseconds.
 */
export function scheduleOf(
  seed: number,
  kinds: readonly FaultKind[],
  seconds: number,
  gapMs: number,
  fromMs: number = 0,
): readonly Fault[] {
  const faults = generateValue(arbitrarySchedule(kinds, seconds, gapMs), seed, undefined).value_;
  return faults.map((fault, index) => (index === 0 && fromMs > 0 ? { ...fault, gapMs: fromMs + fault.gapMs } : fault));
}

/** Keeps only the faults with these numbers, counted from 1. They strike at the same times as before. */
export function keepFaults(schedule: readonly Fault[], numbers: readonly number[]): readonly Fault[] {
  let skippedMs = 0;
  return schedule.flatMap((fault, index) => {
    const gapMs = skippedMs + fault.gapMs;
    const isKept = numbers.includes(index + 1);
    skippedMs = isKept ? 0 : gapMs;
    return isKept ? [{ ...fault, gapMs }] : [];
  });
}
