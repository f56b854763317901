import type { RequestId } from "@quorate/base";
import type { Settlement } from "@quorate/machine";

/**
 * The outcome of one request in a step. `isNew` is false if the request had been applied in an
 * earlier step.
 */
export interface SettledRequest {
  readonly request: RequestId;
  readonly settlement: Settlement;
  readonly isNew: boolean;
}

/** The outcomes of the current step of a replica: one for each command of the batch, in order. */
export class StepOutcomes {
  #all: SettledRequest[] = [];
  #isOver = false;

  /** Adds an outcome. All outcomes of a step must be added before `endStep` is called. */
  settled(request: RequestId, settlement: Settlement, revisionBefore: number): void {
    if (this.#isOver) this.#begin();
    this.#all.push({ request, settlement, isNew: settlement.revision > revisionBefore });
  }

  /** Marks the end of a step. It must be called before other observers read the outcomes. */
  endStep(): void {
    if (this.#isOver) this.#begin();
    this.#isOver = true;
  }

  /** The outcomes of the last step, whichever replica took it. */
  get all(): readonly SettledRequest[] {
    return this.#all;
  }

  #begin(): void {
    this.#all = [];
    this.#isOver = false;
  }
}
