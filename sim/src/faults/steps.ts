/** Faults that act on the next commands of one step of a protocol, or on those of any step. */
import type { Fault } from "../world/facts/fault.ts";
import { TOO_LATE_MS } from "../world/step-traps.ts";
import type { FaultDefinition } from "./strike.ts";

/** A trap stays armed for this long, because some steps are rare. */
export const ARMED_MS = 1000;

function readDelay({ randomBits }: Fault): { readonly ms: number; readonly count: number } {
  if (randomBits % 12 === 0) return { ms: TOO_LATE_MS, count: 1 };
  return (randomBits >>> 4) % 2 === 0 ? { ms: 30, count: 20 } : { ms: 300, count: 3 };
}

export function nameNext(count: number, { step }: Fault): string {
  return `the next ${count} × ${step ?? "any step"}`;
}

export const lateStep: FaultDefinition = {
  strike: ({ cluster, fault }) =>
    cluster.stepTraps.delay(fault.step ?? null, readDelay(fault).count, readDelay(fault).ms),
  durationMs: () => ARMED_MS,
  describe: (_names, fault) => `${nameNext(readDelay(fault).count, fault)} arrive ${readDelay(fault).ms} ms late`,
};

export const lateReply: FaultDefinition = {
  strike: ({ cluster, fault }) =>
    cluster.stepTraps.delayReply(fault.step ?? null, readDelay(fault).count, readDelay(fault).ms),
  durationMs: () => ARMED_MS,
  describe: (_names, fault) => `${nameNext(readDelay(fault).count, fault)} are answered ${readDelay(fault).ms} ms late`,
};

const REPEATED_COUNT = 30;

function repeatedAfterMs({ randomBits }: Fault): number {
  return [10, 60, 400, 1500][randomBits % 4]!;
}

export const repeatedStep: FaultDefinition = {
  strike: ({ cluster, fault }) => cluster.stepTraps.repeat(fault.step ?? null, REPEATED_COUNT, repeatedAfterMs(fault)),
  durationMs: () => ARMED_MS,
  describe: (_names, fault) => `${nameNext(REPEATED_COUNT, fault)} arrive again after ${repeatedAfterMs(fault)} ms`,
};

function hiddenCount({ randomBits }: Fault): number {
  return 1 + (randomBits % 3);
}

export const unknownStep: FaultDefinition = {
  strike: ({ cluster, fault }) => cluster.stepTraps.hideOutcome(fault.step ?? null, hiddenCount(fault)),
  durationMs: () => ARMED_MS,
  describe: (_names, fault) => `${nameNext(hiddenCount(fault), fault)} are applied, but their senders learn no outcome`,
};
