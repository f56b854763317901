import { CheckError } from "../errors.ts";
import { type Anomaly, Findings } from "./anomaly.ts";
import { findCycles } from "./cycles.ts";
import { addDependencies, addTimeOrder } from "./dependencies.ts";
import { Graph, PROCESS, REALTIME } from "./graph.ts";
import { indexByKey } from "./keys.ts";
import { label, type ListTransaction } from "./transaction.ts";
import { versionOrder } from "./versions.ts";

export interface ListAppendResult {
  /** The strongest level that the history meets. A `serializable` history is not strictly serializable. */
  readonly verdict: "strictly-serializable" | "serializable" | "not-serializable";
  /** One example of each type found, among the anomalies that rule out the next stronger level. */
  readonly anomalies: readonly Anomaly[];
}

/**
 * Decides whether transactions that append to lists and read them are strictly serializable, by the
 * method of Elle (Kingsbury and Alvaro, VLDB 2020). Appends that nobody read are ordered after all
 * that were read, which makes the verdict exact.
 *
 * @example
 * ```ts
 * import { readFileSync } from "node:fs";
 * import { checkListAppend, readTransactions } from "quorate/check";
 *
 * const { verdict, anomalies } = checkListAppend(readTransactions(readFileSync("history.jsonl", "utf8")));
 * ```
 * @throws CheckError `BAD_HISTORY` if an element is appended to a key twice, or a transaction has
 *   an invalid outcome, step or time.
 */
export function checkListAppend(history: readonly ListTransaction[]): ListAppendResult {
  history.forEach(assertWellFormed);
  const findings = new Findings(history);
  const keys = indexByKey(history, findings);
  const orders = keys.map((key) => versionOrder(history, key, findings));
  // A transaction of unknown outcome committed if one of its appends was read. Else it may be left out.
  const isCommitted = history.map(({ outcome }) => outcome === "ok");
  for (const order of orders) for (const { writer } of order ?? []) isCommitted[writer] = true;

  const graph = new Graph(history.length);
  for (const [at, order] of orders.entries()) if (order !== null) addDependencies(graph, keys[at]!, order, isCommitted);
  findCycles(graph, 0, findings);
  if (findings.list().length > 0) return { verdict: "not-serializable", anomalies: findings.list() };

  addTimeOrder(graph, history);
  for (const timeKinds of [PROCESS, PROCESS | REALTIME]) {
    findCycles(graph, timeKinds, findings);
    if (findings.list().length > 0) return { verdict: "serializable", anomalies: findings.list() };
  }
  return { verdict: "strictly-serializable", anomalies: [] };
}

function assertWellFormed(
  { outcome, steps, invokedAt, returnedAt, invokedLine }: ListTransaction,
  index: number,
): void {
  const refuse = (expected: string): never => {
    throw new CheckError("BAD_HISTORY", `${label(index)} needs ${expected}`, invokedLine);
  };
  if (!["ok", "not-applied", "unknown"].includes(outcome)) refuse("an outcome of ok, not-applied or unknown");
  if (
    !steps.every((step) =>
      step.f === "append" ? step.element !== undefined : step.f === "read" && Array.isArray(step.list),
    )
  )
    refuse("steps that are an append with an element, or a read with a list");
  if (!Number.isFinite(invokedAt) || (outcome === "ok" && !(returnedAt >= invokedAt)))
    refuse("a finite invokedAt, and a returnedAt that is not before it");
}
