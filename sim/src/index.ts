/**
 * `quorate/sim`: a deterministic simulator. `simulate` runs your clients, machines and servers with real nodes in virtual
 * time, injects faults, and rejects with the report of a failure, shrunk to the faults that it needs (docs/guide/simulate.md).
 *
 * @example
 * ```ts
 * import { simulate } from "quorate/sim";
 *
 * await simulate({
 *   clients: [
 *     async (q, { isLoaded, violated }) => {
 *       while (isLoaded()) {
 *         const order = crypto.randomUUID();
 *         const charge = () => q.kv.increment(`charges/${order}`);
 *         const charges = await charge().catch(charge).catch(() => null); // the bug: it retries after any error
 *         if (charges !== null && charges.value > 1) violated("an order was charged twice");
 *       }
 *     },
 *   ],
 * });
 * ```
 * @packageDocumentation
 */

export { findFailure, simulate } from "./simulate/simulate.ts";
export { SimulationError } from "./simulate/simulation-error.ts";
export {
  type AimedFault,
  APPLICATION_FAULTS,
  type ApplicationFailure,
  type ApplicationFault,
  type ApplicationResult,
  type ApplicationRun,
  type HostFaultKind,
  type LoadTools,
  type ProcessOptions,
  type ProcessTools,
  type SimulationOptions,
} from "./simulate/options.ts";
export type { ClientTools, ProcessFaults, ScriptedFaults } from "./simulate/client-tools.ts";
export type { Arbitrary, Generated } from "./world/generate-value.ts";
export { type Database, type DatabaseOptions, startPostgres, startRedis } from "./simulate/databases/start.ts";

// Saved runs, and the types of their fields.
export { readRepro } from "./search/read-repro.ts";
export { type Failure, writeFailure } from "./search/write-failure.ts";
export type { Repro } from "./search/repro.ts";
export type { InvariantId } from "./world/facts/catalogue.ts";
export type { WorldConfig } from "./world/facts/config.ts";
export type { Fault, FaultKind } from "./world/facts/fault.ts";
export type { Lane, Trace, TraceEvent, TraceKind } from "./search/trace/trace.ts";
