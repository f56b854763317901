import { QuorateError } from "@quorate/base";
import { check, HistoryRecorder, type Model, type Scalar, showOperation } from "@quorate/check";
import type { InvariantId } from "../../world/facts/catalogue.ts";
import type { ScenarioRun } from "./scenario.ts";

/** The calls of a scenario, as their callers saw them. */
export class CallHistory {
  readonly #recorder = new HistoryRecorder();
  #calls = 0;

  /** Runs and records one call. Returns its error, or null. */
  async record(f: string, key: string, argument: Scalar, call: () => Promise<Scalar>): Promise<QuorateError | null> {
    const process = this.#calls++;
    this.#recorder.invoke(process, f, key, argument);
    try {
      const result = await call();
      this.#recorder.complete(process, f, key, "ok", result);
      return null;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.#recorder.complete(process, f, key, error.outcome === "not-applied" ? "not-applied" : "unknown");
      return error;
    }
  }

  /** Fails the run with `invariant` if the history is not linearizable. */
  judge(run: ScenarioRun, invariant: InvariantId, model: Model): void {
    const history = this.#recorder.history();
    const { verdict, firstBadEventAt } = check(history, model);
    if (verdict === "unknown") return run.hit("history too hard to check");
    if (verdict === "linearizable") return;
    const last = history.operations.find(({ returnedAt }) => returnedAt === firstBadEventAt)!;
    const before = history.operations.filter(({ key, invokedAt }) => key === last.key && invokedAt < firstBadEventAt);
    const lines = before.slice(-8).map((operation) => showOperation(operation));
    run.fail(invariant, [`no order explains ${showOperation(last)}, after:`, ...lines].join("\n  "));
  }
}
