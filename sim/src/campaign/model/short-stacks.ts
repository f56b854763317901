import { decodeBatch } from "@quorate/machine";
import type { Report } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import { hookNextApply } from "./apply-hook.ts";

/** Commands fail in every this many slots. */
const FAILING_SLOTS = 3;

/**
 * Lets commands of keyed machines exhaust the stack of some nodes, and checks that no command is both
 * applied and skipped (D8). Only a command that is alone in its batch fails, because the other
 * checkers expect all results of a batch at once.
 */
export class ShortStacks {
  readonly #report: Report;
  readonly #coverage: Coverage;
  /**
   * For each fault in progress: its nodes. Only the latest one counts, because overlapping faults together nearly always
   * cover all nodes.
   */
  readonly #faults = new Set<readonly number[]>();
  /** The steps that have failed somewhere. The maps name a node that has applied or skipped a step. */
  readonly #failed = new Set<string>();
  readonly #applied = new Map<string, number>();
  readonly #skipped = new Map<string, number>();

  constructor(report: Report, coverage: Coverage) {
    this.#coverage = coverage;
    this.#report = report;
  }

  get hasStepFailed(): boolean {
    return this.#failed.size > 0;
  }

  /** Makes `nodes` short of stack until the returned function is called. */
  strike(nodes: readonly number[]): () => void {
    this.#faults.add(nodes);
    return () => void this.#faults.delete(nodes);
  }

  /** Must be called before a node applies a batch. */
  batchBegins(node: number, group: number, slot: number, batch: Uint8Array): void {
    hookNextApply(null);
    if (slot % FAILING_SLOTS !== 0) return;
    hookNextApply((command, apply) => {
      const step = nameOf(group, slot);
      if ([...this.#faults].at(-1)?.includes(node) === true && decodeBatch(batch).commands.length === 1) {
        this.#failed.add(step);
        this.#check(step);
        throw new RangeError("Maximum call stack size exceeded");
      }
      const result = apply(command);
      this.#applied.set(step, node);
      this.#check(step);
      return result;
    });
  }

  /** Notes that a node reports a fault in a slot. Returns whether it has skipped a step that had failed. */
  isSkip(node: number, group: number, slot: number): boolean {
    const step = nameOf(group, slot);
    if (!this.#failed.has(step)) return false;
    this.#skipped.set(step, node);
    this.#coverage.hit("step skipped that failed on all replicas");
    this.#check(step);
    return true;
  }

  #check(step: string): void {
    const [applier, skipper] = [this.#applied.get(step), this.#skipped.get(step)];
    if (applier !== undefined && this.#failed.has(step)) this.#coverage.hit("step failed on some replicas only");
    if (applier !== undefined && skipper !== undefined)
      this.#report("D8", `node ${skipper} skips the command in ${step}, but node ${applier} has applied it`);
  }
}

function nameOf(group: number, slot: number): string {
  return `slot ${slot} of group ${group}`;
}
