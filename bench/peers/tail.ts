/**
 * Compares the latencies of Quorate and a peer at a fixed rate. A round has these runs, each on new nodes:
 * 1. A closed loop finds the best rate of the peer.
 * 2. The peer gets half of that rate in an open loop.
 * 3. Each checkout of Quorate gets the same rate.
 */
import { median } from "../median.ts";
import { findBest, planSearch, WARM_UP_SECONDS } from "./best-rate.ts";
import { type Comparison, findSystems, sizesOf } from "./comparison.ts";
import { measure, type StepResult } from "./server-run.ts";
import { SOLO_ROUNDS } from "./solo-loads.ts";
import type { Load, Step, System } from "./systems.ts";

interface TailCase {
  readonly operation: Load["operation"];
  readonly peer: "etcd" | "Postgres";
}

export const TAIL_CASES: Readonly<Record<string, TailCase>> = {
  "put-tail": { operation: "put", peer: "etcd" },
  "transfer-tail": { operation: "transfer", peer: "Postgres" },
};

const CONNECTIONS = 8;
/** For the warm-up, and the size of Postgres's connection pool. */
const CALLERS = 64;
/** At the fixed rate, before the measured time. */
const SETTLE_SECONDS = 5;

/** Returns a row for each side, with the medians over all rounds. */
export async function compareTails(name: string, comparison: Comparison): Promise<object[]> {
  const { folder, checkouts, rounds = SOLO_ROUNDS, seconds = 60 } = comparison;
  const { operation, peer } = TAIL_CASES[name]!;
  const systems = findSystems({ rivals: [peer] }, comparison);
  if (!systems.has(peer)) return [];
  const run = (system: System, steps: readonly Step[]): Promise<StepResult[]> =>
    measure(system, { operation, connections: CONNECTIONS, ...sizesOf(comparison) }, steps, folder);
  const bySide = new Map<string, StepResult[]>([peer, ...checkouts.keys()].map((side) => [side, []]));
  for (let round = 1; round <= rounds; round++) {
    const best = findBest(await run(systems.get(peer)!, planSearch(systems.get(peer)!)));
    const rate = Math.round(best.opsPerSecond / 2);
    for (const [side, results] of bySide) {
      const system = systems.get(side)!;
      // A cold node could not keep up with the fixed rate, so the warm-up begins with a closed loop.
      const warmUp = { callers: CALLERS, seconds: system.warmUpSeconds ?? WARM_UP_SECONDS };
      const steps = [warmUp, { callers: CALLERS, seconds: SETTLE_SECONDS, rate }, { callers: CALLERS, seconds, rate }];
      const result = (await run(system, steps)).at(-1)!;
      results.push(result);
      process.stderr.write(`round ${round}, ${name}, ${side} at ${rate}: ${JSON.stringify(summarize([result]))}\n`);
    }
  }
  return [...bySide].map(([side, results]) => ({ load: name, side, ...summarize(results) }));
}

function summarize(results: readonly StepResult[]): object {
  const fields = ["opsPerSecond", "p50Ms", "p99Ms", "p999Ms", "cpuMicrosPerOp"] as const;
  const medians = fields.map((field) => [field, Number(median(results.map((each) => each[field])).toPrecision(3))]);
  return { ...Object.fromEntries(medians), checkpoints: results.map(({ checkpoints }) => checkpoints) };
}
