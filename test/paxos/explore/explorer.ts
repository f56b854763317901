import { StateTable } from "./state-table.ts";

/**
 * A violated invariant. `invariant` is its name (A1 … O2) in the list of invariants in
 * docs/internals/protocol-paxos.md, or `engine` for a failed assertion in the engine.
 */
export interface Violation {
  readonly invariant: string;
  readonly why: string;
}

/**
 * A system of processes that communicate only through a set of messages that never shrinks. The
 * state of a process includes every message it has sent. A state of the system is an array with one
 * number per process, and further numbers if the system needs them.
 */
export interface System {
  /** Length of a state: how many numbers it has. */
  readonly width: number;
  readonly firsts: readonly (readonly number[])[];
  /**
   * Writes each successor of `state` to `next` and calls `reached`. `next` must equal `state`
   * before the call and after it.
   */
  successors(state: Int32Array, next: Int32Array, reached: () => void): void;
  /** Returns an invariant that `state` violates, or null. */
  violation(state: Int32Array): Violation | null;
  /**
   * Called once all states were seen. Returns an error of the search itself, which makes its result
   * worthless, or null.
   */
  wrongAfterAll(): Violation | null;
  /** Describes the step between two neighbouring states, for the trace. */
  label(state: Int32Array, next: Int32Array): string;
}

/** Limits that end a search early. */
export interface Bounds {
  readonly statesMax: number;
  /** Maximum resident memory of this process, in MiB. */
  readonly memoryMibMax: number;
  /** The search ends after it found this many different violated invariants. */
  readonly violationsMax: number;
}

/** A violation, with the shortest trace that leads to it. */
export interface Found extends Violation {
  readonly depth: number;
  readonly trace: readonly string[];
}

/** The result of a search. */
export interface Explored {
  /** Number of distinct states. */
  readonly states: number;
  /**
   * Number of states on the shortest path to the most distant state. The first state has depth 1,
   * as in TLC.
   */
  readonly depth: number;
  readonly transitions: number;
  /** Whether every reachable state was seen. If not, `stopped` says why. */
  readonly complete: boolean;
  readonly stopped: string;
  readonly violations: readonly Found[];
}

/**
 * Searches all states breadth-first, up to the bounds. Keeps the first violation of each invariant,
 * which has a shortest trace.
 */
export function explore(system: System, bounds: Bounds, progress: (states: number, depth: number) => void): Explored {
  const table = new StateTable(system.width);
  const state = new Int32Array(system.width);
  const next = new Int32Array(system.width);
  const violations = new Map<string, Found>();
  let transitions = 0;
  let depth = 1;
  let index = 0;
  let stopped = "";

  const arrived = (parent: number): void => {
    transitions++;
    if (!table.add(next, parent)) return;
    const violation = system.violation(next);
    if (violation === null || violations.has(violation.invariant)) return;
    const trace = traceOf(system, table, table.size - 1);
    violations.set(violation.invariant, { ...violation, depth: trace.length, trace });
  };

  for (const first of system.firsts) {
    next.set(first);
    arrived(-1);
  }
  transitions = 0;
  for (let levelEnd = table.size; index < table.size && stopped === ""; levelEnd = table.size) {
    for (; index < levelEnd; index++) {
      if (violations.size >= bounds.violationsMax) stopped = `${violations.size} violations found`;
      else if (table.size >= bounds.statesMax) stopped = `${bounds.statesMax} states seen`;
      else if ((index & 0xffff) === 0 && residentMib() > bounds.memoryMibMax)
        stopped = `${bounds.memoryMibMax} MiB used`;
      if (stopped !== "") break;
      table.read(index, state);
      next.set(state);
      system.successors(state, next, () => arrived(index));
    }
    if (table.size > levelEnd) depth++;
    progress(table.size, depth);
  }
  const complete = stopped === "";
  const wrong = complete ? system.wrongAfterAll() : null;
  if (wrong !== null) violations.set(wrong.invariant, { ...wrong, depth, trace: [] });
  return { states: table.size, depth, transitions, complete, stopped, violations: [...violations.values()] };
}

function residentMib(): number {
  return process.memoryUsage.rss() / 2 ** 20;
}

function traceOf(system: System, table: StateTable, last: number): string[] {
  const indexes: number[] = [];
  for (let index = last; index >= 0; index = table.parentOf(index)) indexes.unshift(index);
  const from = new Int32Array(system.width);
  const to = new Int32Array(system.width);
  return indexes.slice(1).map((index, at) => {
    table.read(indexes[at]!, from);
    table.read(index, to);
    return system.label(from, to);
  });
}
