import type { Report } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import type { Ghost } from "../ghost/ghost.ts";
import { GhostListener } from "../ghost/ghost-listener.ts";

/**
 * Base class of the checkers. At every step, each of them checks some of the `INVARIANTS`, such as
 * A1. For this, they use the ghost, which knows the true state of all nodes. The cost of a check
 * must depend on how much the step changed, not on the size of the whole state.
 */
export class Checker extends GhostListener {
  protected readonly ghost: Ghost;
  protected readonly report: Report;
  protected readonly coverage: Coverage;

  constructor(ghost: Ghost, report: Report, coverage: Coverage) {
    super();
    this.ghost = ghost;
    this.report = report;
    this.coverage = coverage;
  }

  /** Takes over from the checker of an earlier timeline, whose log this timeline shares up to `chosenTo`. */
  continueFrom(_earlier: this, _chosenTo: number): void {}
}
