import { checkListAppend, type ListStep, type ListTransaction } from "@quorate/check";
import type { ScenarioRun } from "../scenario.ts";
import { attempt, type Tried } from "./workload.ts";
import type { Cell, List } from "./cells.ts";

/** An append, or a read for null. */
export interface Step {
  readonly cell: Cell;
  readonly element: number | null;
}

interface Recorded extends ListTransaction {
  readonly returnedMs: number;
}

/** The anomalies that show a wrong outcome, rather than a wrong order. */
const WRONG_OUTCOMES = new Set(["duplicate-elements", "G1a"]);

/** The transactions on lists, as their callers saw them. */
export class ListHistory {
  readonly #run: ScenarioRun;
  readonly #transactions: Recorded[] = [];
  #lastElement = 0;
  #time = 0;

  constructor(run: ScenarioRun) {
    this.#run = run;
  }

  /** Later appends have higher elements. */
  get lastElement(): number {
    return this.#lastElement;
  }

  nextElement(): number {
    return ++this.#lastElement;
  }

  /** Returns a moment of the history. No two are equal. */
  now(): number {
    return ++this.#time;
  }

  /** @param call - returns a list for each read, at the index of its step; null if nothing was applied. */
  async record(
    steps: readonly Step[],
    call: () => Promise<readonly List[] | null>,
  ): Promise<Tried<unknown>["outcome"]> {
    const describe = (read: readonly List[]): ListStep[] =>
      steps.map(({ cell: { name: key }, element }, index) =>
        element === null ? { f: "read", key, list: read[index] ?? [] } : { f: "append", key, element },
      );
    const index = this.#add(describe([]), "unknown", this.now());
    const tried = await attempt(call);
    const outcome = tried.value === null ? "not-applied" : tried.outcome;
    if (outcome === "unknown") this.#run.hit("unknown outcome");
    this.#transactions[index] = {
      ...this.#transactions[index]!,
      steps: describe(tried.value ?? []),
      outcome,
      returnedAt: this.now(),
      returnedMs: this.#run.world.nowMs,
    };
    return outcome;
  }

  /** Records a read of one cell that has just ended. */
  addRead({ name }: Cell, list: List, invokedAt: number): void {
    this.#add([{ f: "read", key: name, list }], "ok", invokedAt);
  }

  judge(): void {
    const [anomaly] = checkListAppend(this.#transactions).anomalies;
    if (anomaly !== undefined) this.#run.fail(WRONG_OUTCOMES.has(anomaly.type) ? "V2" : "R2", anomaly.text);
  }

  /** Describes a transaction of which `lists` have a part, or lack all although it was acknowledged before `atMs`. */
  findLoss(lists: ReadonlyMap<string, List>, atMs: number): string {
    for (const { steps, outcome, returnedMs } of this.#transactions) {
      const appends = steps.filter((step) => step.f === "append");
      const missing = appends.filter(({ key, element }) => !lists.get(key)!.includes(element as number));
      const mayLack = missing.length === appends.length && (outcome !== "ok" || returnedMs >= atMs);
      if (missing.length > 0 && !mayLack) return `${JSON.stringify(missing)} is missing of ${JSON.stringify(appends)}`;
    }
    return "";
  }

  #add(steps: readonly ListStep[], outcome: ListTransaction["outcome"], invokedAt: number): number {
    const process = this.#transactions.length;
    const returnedMs = this.#run.world.nowMs;
    this.#transactions.push({ process, steps, outcome, invokedAt, returnedAt: this.now(), returnedMs });
    return process;
  }
}
