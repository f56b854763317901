import * as fc from "fast-check";
import { ViolationError } from "./judge.ts";
import { OPERATIONS, type Setup, type Step, World } from "./world.ts";

/**
 * Random configurations with few nodes, small messages and small windows, so that rare cases are
 * frequent.
 */
export const setups: fc.Arbitrary<Setup> = fc.record({
  voters: fc.constantFrom(3, 3, 5, 2, 4, 1),
  spare: fc.constantFrom(0, 1, 2),
  leaseMs: fc.constantFrom(0, 0, 200),
  drifts: fc.boolean(),
  messageEntriesMax: fc.constantFrom(64, 2, 1),
  windowSlots: fc.constantFrom(256, 8, 3),
  damages: fc.boolean(),
  leaves: fc.boolean(),
  seed: fc.nat(1_000_000),
});

/**
 * How often each operation occurs. Harmless ones come first, because fast-check shrinks towards the
 * first.
 */
const weights: Partial<Record<Step["operation"], number>> = {
  flow: 30,
  tick: 8,
  deliver: 30,
  duplicate: 5,
  drop: 4,
  sync: 14,
  propose: 14,
  campaign: 10,
  crash: 4,
  restart: 6,
  cut: 5,
  heal: 4,
  read: 6,
  change: 5,
  checkpoint: 2,
  transfer: 1,
  suspect: 2,
  damage: 1,
  wipe: 3,
  rival: 2,
};

/**
 * Returns an arbitrary for one step, in which each operation is as frequent as its weight. Harmless
 * operations come first, because fast-check shrinks towards the first.
 */
export function stepsBy(weightOf: Partial<Record<Step["operation"], number>>): fc.Arbitrary<Step> {
  return fc.record({
    operation: fc.constantFrom(...OPERATIONS.flatMap((one) => Array.from({ length: weightOf[one] ?? 0 }, () => one))),
    a: fc.nat(1_000),
    b: fc.nat(1_000),
    c: fc.nat(1_000),
  });
}

export const steps: fc.Arbitrary<Step> = stepsBy(weights);

/**
 * Runs a schedule, then repairs all faults and checks convergence. Returns the world. Throws the
 * violations, and the errors of the engines.
 */
export function play(setup: Setup, schedule: readonly Step[], tracing = false): World {
  const world = new World(setup);
  const trace = tracing ? world.traced() : null;
  try {
    for (const step of schedule) {
      trace?.lines.push(`# ${JSON.stringify(step)}`);
      world.step(step);
    }
    trace?.lines.push("# heal");
    world.heal();
  } catch (error) {
    if (trace !== null) process.stderr.write(`${trace.lines.join("\n")}\n`);
    throw error;
  }
  return world;
}

/**
 * Returns a name for a failure. Shrinking must keep it, so that it does not end at a different
 * failure.
 */
export const idOf = (error: unknown): string =>
  error instanceof ViolationError ? error.id : error instanceof Error ? error.message.slice(0, 24) : "?";
