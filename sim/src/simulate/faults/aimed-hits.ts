import { must } from "@quorate/paxos";
import type { AimedFault, ApplicationFault } from "../options.ts";
import type { Load } from "./load.ts";
import { isAllowed, type Permission } from "./permission.ts";
import type { RunPlan } from "./run-plan.ts";

interface Hit {
  readonly fault: AimedFault;
  /** From the start of the load. */
  readonly atMs: number;
  /** The entries of the option `faults` under which it has struck. */
  readonly names: readonly ApplicationFault[];
}

/** The draws of aimed faults that have hit something. A replay takes this list in place of the draws. */
export class AimedHits {
  readonly #plan: RunPlan;
  readonly #load: Load;
  readonly #all: Hit[] = [];

  constructor(plan: RunPlan, load: Load) {
    this.#plan = plan;
    this.#load = load;
  }

  get all(): readonly Hit[] {
    return this.#all;
  }

  add(fault: AimedFault, permission: Permission): void {
    const { names, replayed } = this.#plan;
    // A replay is the user's input, and may list any fault.
    must(replayed !== null || isAllowed(permission, names), "the option faults allows each drawn fault");
    this.#all.push({
      fault,
      atMs: Math.ceil(this.#load.passedMs),
      names: permission.allowedBy.filter((name) => names.includes(name)),
    });
  }
}
