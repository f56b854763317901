/**
 * `quorate/machine/suite`: the conformance tests for your state machines and stores
 * (docs/guide/testing-your-machine.md).
 *
 * @example
 * ```ts
 * import { test } from "node:test";
 * import { fromReducer } from "quorate";
 * import { machineSuite } from "quorate/machine/suite";
 *
 * const total = fromReducer({ name: "total", version: 1, initial: 0, apply: (sum, add: number) => [sum + add, sum] });
 * const command = (random: () => number) => Math.floor(random() * 10);
 * for (const { name, run } of machineSuite(total, { command })) test(name, run);
 * ```
 * @packageDocumentation
 */

export {
  type MachineCheck,
  machineSuite,
  type MachineSuiteOptions,
  type RoomSuiteOptions,
} from "./machine-suite/index.ts";
export { type StoreCheck, storeSuite, type StoreSuiteOptions } from "./store-suite/index.ts";
