/**
 * Records which faults of a run have struck, which are still active, and how far they extend the load.
 *
 * Invariants:
 * - The option `faults` allows each drawn fault that strikes. A replay is the user's input, and may list any.
 * - When the invariants begin, only faults that the user's code has caused can be active.
 */
import type { RunPlan } from "./run-plan.ts";
import { isAllowed, type Permission } from "./permission.ts";
import { must } from "@quorate/paxos";
import type { VirtualTime } from "../../world/virtual-time.ts";
import type { AimedFault, ApplicationFault } from "../options.ts";

/** The load goes on for this long after a long fault. */
export const AFTERMATH_MS = 300;

export type Cause = "aimed" | "scripted";

interface Entry {
  readonly fault: AimedFault;
  /** From the start of the load. */
  readonly atMs: number;
  /** The entries of the option `faults` under which it has struck. */
  readonly names: readonly ApplicationFault[];
}

export class FaultLedger {
  readonly #plan: RunPlan;
  readonly #time: VirtualTime;
  readonly #struck: Entry[] = [];
  readonly #active = new Map<() => void, Cause>();
  #loadBeganMs = -Infinity;
  #extendedMs = 0;
  #isClosed = false;

  constructor(plan: RunPlan, time: VirtualTime) {
    this.#plan = plan;
    this.#time = time;
  }

  get struck(): readonly Entry[] {
    return this.#struck;
  }

  get hasActiveFaults(): boolean {
    return this.#active.size > 0;
  }

  /** Whether the recovery has begun, so that no step may be hit any more. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The sum of the long faults and waits, which does not count as time of the load. */
  get extendedMs(): number {
    return this.#extendedMs;
  }

  /** The load outlasts each long fault, so that the other clients take over. */
  get loadMs(): number {
    return this.#plan.loadMs + (this.#extendedMs === 0 ? 0 : this.#extendedMs + AFTERMATH_MS);
  }

  get loadEndMs(): number {
    return this.#loadBeganMs + this.loadMs;
  }

  /** True during the load, except for its aftermath. */
  get mayDraw(): boolean {
    return this.#time.nowMs < this.#loadBeganMs + this.#plan.loadMs + this.#extendedMs;
  }

  beginLoad(): void {
    this.#loadBeganMs = this.#time.nowMs;
  }

  /** A fault that ends early gives time back by a negative `ms`. */
  extendLoad(ms: number): void {
    this.#extendedMs += ms;
  }

  noteStruck(fault: AimedFault, permission: Permission): void {
    const { names, replayed } = this.#plan;
    must(replayed !== null || isAllowed(permission, names), "the option faults allows each drawn fault");
    this.#struck.push({
      fault,
      atMs: Math.ceil(this.#time.nowMs - this.#loadBeganMs),
      names: permission.allowedBy.filter((name) => names.includes(name)),
    });
  }

  /** Keeps the calm time from beginning for `ms`. Returns the function that ends the fault early. */
  keepActive(ms: number, undo?: () => void, cause: Cause = "aimed"): () => void {
    const end = (): void => {
      if (this.#active.delete(end)) undo?.();
    };
    this.#active.set(end, cause);
    this.#time.after(ms, end);
    return end;
  }

  close(): void {
    this.#isClosed = true;
  }

  assertCalm(): void {
    must(![...this.#active.values()].includes("aimed"), "no aimed fault is active when the invariants begin");
  }
}
