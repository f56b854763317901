import { withCompiledModules } from "./modules/process-module.ts";
import type { ApplicationResult, SimulationOptions } from "./options.ts";
import { checkOptions, simulateApplication } from "./search/simulate-application.ts";
import { trackStatements } from "./platform/real-databases.ts";
import { preparePlatform } from "./platform/platform.ts";

// Libraries store `Date.now` or `Math.random` when they are loaded, which is before any run.
preparePlatform();
trackStatements();

/**
 * Runs your clients, machines and services with real nodes in virtual time, under faults. Clients and invariants get what
 * `connect` returns. A failure is shrunk to few calls, faults and small values.
 *
 * @example
 * ```ts
 * import { room } from "quorate";
 * import { simulate } from "quorate/sim";
 *
 * const doors = room({ name: "doors", state: { visits: 0 }, methods: { enter: (c) => ++c.state.visits } });
 * const { failure } = await simulate({
 *   app: { doors },
 *   clients: [async (q) => void (await q.room(doors).at("front").enter().catch(() => 0))],
 *   invariants: [async (q) => ((await q.room(doors).at("front").read()).visits >= 0 ? null : "negative visits")],
 * });
 * console.log(failure?.text ?? "no failure");
 * ```
 */
export async function simulate(options: SimulationOptions): Promise<ApplicationResult> {
  checkOptions(arguments);
  return simulateApplication(withCompiledModules(options));
}
