import type { KeyedMachineDefinition } from "quorate";

/** The state of one key: when its timer fires, and how often it has fired. */
interface Timer {
  readonly dueMs: number;
  readonly fired: number;
}

/** A state machine for benchmarks. A command starts the timer of a key, and says after how long it fires. */
export const keyedTimers: KeyedMachineDefinition<Timer, number, null, null, Timer>;
