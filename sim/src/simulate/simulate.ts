import { checkOptions, compileOptions } from "./check-options.ts";
import { Job } from "./job/job.ts";
import type { ApplicationResult, SimulationOptions } from "./options.ts";
import { simulateApplication } from "./search/simulate-application.ts";
import { SimulationError } from "./simulation-error.ts";
import { findCallSite } from "./platform/call-site.ts";
import { findContext } from "./platform/context.ts";
import { trackStatements } from "./platform/real-databases.ts";
import { preparePlatform } from "./platform/platform.ts";

// Libraries store `Date.now` or `Math.random` when they are loaded, which is before any run.
preparePlatform();
trackStatements();

const job = Job.takeFromEnvironment();

/**
 * Runs your clients, machines and services with real nodes in virtual time, under faults. Clients and invariants get what
 * `connect` returns. A failure is shrunk to few calls, faults and small values.
 *
 * @throws a `SimulationError` if a run fails. Its message is the report.
 * @example
 * ```ts
 * import { room } from "quorate";
 * import { simulate } from "quorate/sim";
 *
 * const doors = room({ name: "doors", state: { visits: 0 }, methods: { enter: (c) => ++c.state.visits } });
 * await simulate({
 *   app: { doors },
 *   clients: [async (q) => void (await q.room(doors).at("front").enter().catch(() => 0))],
 *   invariants: [async (q) => ((await q.room(doors).at("front").read()).visits >= 0 ? null : "negative visits")],
 * });
 * ```
 */
export async function simulate(options: SimulationOptions): Promise<ApplicationResult> {
  checkOptions("simulate", arguments);
  // `withVirtualPlatform` refuses a call from within a run.
  if (job !== null && options.replay === undefined && findContext() === undefined)
    return job.simulate(findCallSite().line, (print) => compileOptions("simulate", { ...options, print }));
  const result = await simulateApplication(compileOptions("simulate", options));
  if (result.failure !== null) throw new SimulationError(result.failure);
  return result;
}

/**
 * Searches as `simulate` does, but resolves also if a run fails. Use it to save a failure, or in a test that expects one.
 *
 * @example
 * ```ts
 * import { findFailure, writeFailure } from "quorate/sim";
 *
 * const { failure } = await findFailure({
 *   clients: [async (q) => void (await q.kv.increment("visits").catch(() => 0))],
 *   invariants: [async (q) => ((await q.kv.get("visits")) === null ? "the visit is lost" : null)],
 * });
 * if (failure !== null) writeFailure("failures", failure);
 * ```
 */
export async function findFailure(options: SimulationOptions): Promise<ApplicationResult> {
  checkOptions("findFailure", arguments);
  return simulateApplication(compileOptions("findFailure", options));
}
