import type { KeyedMachineDefinition } from "quorate";

/** A state machine for benchmarks. The state of each key is one text, which each command replaces. */
export const keyedValues: KeyedMachineDefinition<string, string, null, null, string>;
