import type { VirtualTime } from "../../world/virtual-time.ts";
import type { RunPlan } from "./run-plan.ts";

/** The load goes on for this long after a long fault. */
export const AFTERMATH_MS = 300;

/** The phase of a run in which faults strike. Long faults and waits extend it. */
export class Load {
  readonly #plan: RunPlan;
  readonly #time: VirtualTime;
  #beganMs = -Infinity;
  #extendedMs = 0;
  #isClosed = false;

  constructor(plan: RunPlan, time: VirtualTime) {
    this.#plan = plan;
    this.#time = time;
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
  get lengthMs(): number {
    return this.#plan.loadMs + (this.#extendedMs === 0 ? 0 : this.#extendedMs + AFTERMATH_MS);
  }

  get endMs(): number {
    return this.#beganMs + this.lengthMs;
  }

  get passedMs(): number {
    return this.#time.nowMs - this.#beganMs;
  }

  /** True during the load, except for its aftermath. */
  get mayDraw(): boolean {
    return this.#time.nowMs < this.#beganMs + this.#plan.loadMs + this.#extendedMs;
  }

  begin(): void {
    this.#beganMs = this.#time.nowMs;
  }

  /** A fault that ends early gives time back by a negative `ms`. */
  extend(ms: number): void {
    this.#extendedMs += ms;
  }

  close(): void {
    this.#isClosed = true;
  }
}
