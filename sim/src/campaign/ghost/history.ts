import { checkByRevision, type RevisionedOperation, type Verdict } from "@quorate/check";
import type { Report } from "../../world/facts/catalogue.ts";
import { searchHistory } from "./search-history.ts";

/** The history of all key-value operations, as the clients saw them. */
export class ClientHistory {
  readonly #operations: (RevisionedOperation | null)[] = [];

  /**
   * Adds a call that begins, and returns its index for `end` and `drop`. Until one of them is
   * called, the outcome is unknown.
   */
  begin(operation: RevisionedOperation): number {
    return this.#operations.push(operation) - 1;
  }

  end(index: number, operation: RevisionedOperation): void {
    this.#operations[index] = operation;
  }

  /** Removes a call that was certainly not applied, or a read that got no result. */
  drop(index: number): void {
    this.#operations[index] = null;
  }

  add(operation: RevisionedOperation): void {
    this.#operations.push(operation);
  }

  /** Number of entries, including removed ones. */
  get length(): number {
    return this.#operations.length;
  }

  /** Checks linearizability by the revisions in the replies. */
  check(report: Report): void {
    const { verdict, witness } = checkByRevision(this.#all());
    if (verdict === "not-linearizable") report("J1", witness);
  }

  /**
   * Checks linearizability by the values that the clients saw, without using revisions to order the
   * calls. Returns `unknown` if the search takes too many steps.
   */
  search(report: Report): Verdict {
    const { verdict, witness } = searchHistory(this.#all());
    if (verdict === "not-linearizable") report("J1", `no order of the calls explains their values: ${witness}`);
    return verdict;
  }

  #all(): readonly RevisionedOperation[] {
    return this.#operations.filter((operation) => operation !== null);
  }
}
