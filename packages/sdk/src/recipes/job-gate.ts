import { sharedInRelease } from "@quorate/base";
import type { Client } from "@quorate/client";

/** The place of one job at a gate, from before its claim until its end. */
export interface Turn {
  readonly isAlone: boolean;
  /** Called when the turn may have come. */
  readonly wake: () => void;
}

const GATES = /* @__PURE__ */ sharedInRelease("jobGates", new WeakMap<Client, JobGate>());

/** All workers of a connection share one gate, because a job that kills the process ends the jobs of all queues. */
export function gateOf(client: Client): JobGate {
  return GATES.getOrInsertComputed(client, () => new JobGate());
}

/** Admits jobs in order: any number together, or one that must run alone. */
export class JobGate {
  readonly #turns = new Set<Turn>();
  #aloneCount = 0;

  enter(turn: Turn): void {
    this.#turns.add(turn);
    if (turn.isAlone) this.#aloneCount += 1;
  }

  admits(turn: Turn): boolean {
    if (this.#aloneCount === 0) return true;
    for (const earlier of this.#turns) {
      if (earlier === turn) break;
      if (earlier.isAlone || turn.isAlone) return false;
    }
    return true;
  }

  leave(turn: Turn): void {
    this.#turns.delete(turn);
    if (this.#aloneCount > 0) for (const { wake } of this.#turns) wake();
    if (turn.isAlone) this.#aloneCount -= 1;
  }
}
