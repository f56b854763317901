import { decodeBatch, type MachineDefinition, type Shape, type StateMachine } from "@quorate/machine";
import type { Report } from "../facts/catalogue.ts";

/** Commands fail in every this many slots. */
const FAILING_SLOTS = 3;

/** Runs the next `apply` of a keyed machine. It is set right before a replica applies a batch. */
let runApply: (<T>(apply: () => T) => T) | null = null;

/** Returns a keyed machine whose `apply` fails on the nodes that are short of stack. */
export function withShortStacks(definition: MachineDefinition<Shape>): MachineDefinition<Shape> {
  if (definition.positions === undefined) return definition;
  const wrap = (machine: StateMachine<Shape>): StateMachine<Shape> => {
    const apply = machine.apply.bind(machine);
    machine.apply = (command, at) => {
      const run = runApply;
      runApply = null;
      return run === null ? apply(command, at) : run(() => apply(command, at));
    };
    return machine;
  };
  const restore: MachineDefinition<Shape>["restore"] = (context, version) => {
    const reader = definition.restore(context, version);
    return { push: (chunk) => reader.push(chunk), end: () => wrap(reader.end()) };
  };
  return Object.create(definition, { restore: { value: restore } }) as MachineDefinition<Shape>;
}

/**
 * Lets commands of keyed machines exhaust the stack of some nodes, and checks that no command is both
 * applied and skipped (D8). Only a command that is alone in its batch fails, because the other
 * checkers expect all results of a batch at once.
 */
export class ShortStacks {
  readonly #report: Report;
  /** For each fault in progress: its nodes. */
  readonly #faults = new Set<readonly number[]>();
  /** The steps that have failed somewhere. The maps name a node that has applied or skipped a step. */
  readonly #failed = new Set<string>();
  readonly #applied = new Map<string, number>();
  readonly #skipped = new Map<string, number>();

  constructor(report: Report) {
    this.#report = report;
  }

  /** Makes `nodes` short of stack until the returned function is called. */
  strike(nodes: readonly number[]): () => void {
    this.#faults.add(nodes);
    return () => void this.#faults.delete(nodes);
  }

  /** Must be called before a node applies a batch. */
  batchBegins(node: number, group: number, slot: number, batch: Uint8Array): void {
    runApply = null;
    if (slot % FAILING_SLOTS !== 0) return;
    runApply = (apply) => {
      const step = nameOf(group, slot);
      if ([...this.#faults].some((nodes) => nodes.includes(node)) && decodeBatch(batch).commands.length === 1) {
        this.#failed.add(step);
        throw new RangeError("Maximum call stack size exceeded");
      }
      const result = apply();
      this.#applied.set(step, node);
      this.#check(step);
      return result;
    };
  }

  /** Notes that a node reports a fault in a slot. Returns whether it has skipped a step that had failed. */
  isSkip(node: number, group: number, slot: number): boolean {
    const step = nameOf(group, slot);
    if (!this.#failed.has(step)) return false;
    this.#skipped.set(step, node);
    this.#check(step);
    return true;
  }

  #check(step: string): void {
    const [applier, skipper] = [this.#applied.get(step), this.#skipped.get(step)];
    if (applier !== undefined && skipper !== undefined)
      this.#report("D8", `node ${skipper} skips the command in ${step}, but node ${applier} has applied it`);
  }
}

function nameOf(group: number, slot: number): string {
  return `slot ${slot} of group ${group}`;
}
