import { refused } from "../machine/command.ts";
import { compareBytes, matchesOperator } from "../machine/compare.ts";
import type { History } from "../machine/history.ts";
import type { KeyState } from "../machine/key-state.ts";
import { lastStatesIn } from "../machine/past.ts";
import { toBounds } from "../machine/range.ts";
import { RangeScan } from "../machine/range-scan.ts";
import type { Lifetime, Step } from "../machine/step.ts";
import {
  type EtcdCompare,
  type EtcdDelete,
  type EtcdEntry,
  type EtcdOperation,
  type EtcdOperationDone,
  type EtcdPage,
  type EtcdPut,
  type EtcdRange,
  type EtcdRefusal,
  isRefusal,
  NO_LEASE,
} from "./messages.ts";
import { countEntryBytes, type PageBudget, selectPage, toEtcdEntry } from "./select.ts";
import type { Lease } from "./state.ts";

const FOREVER: Lifetime = { session: 0, expiresAtMs: 0 };
/** Upper bound for the encoded size of a result without its entries. */
const RESULT_BYTES = 40;

/** The store as an evaluation sees it. */
export interface EtcdView {
  readonly step: Step;
  readonly history: History;
  /** See `EtcdStatus`. */
  readonly revision: number;
  readonly oldestRevision: number;
  useLease(id: string, scope: readonly string[]): Lease | EtcdRefusal;
}

type Planned = () => EtcdOperationDone | EtcdRefusal;

/**
 * Evaluates one operation by etcd's rules. The first pass changes nothing: it chooses all branches, checks their operations
 * and reads past revisions. The second applies them.
 */
export class Evaluation {
  readonly #view: EtcdView;
  readonly #scope: readonly string[];
  readonly #scan: RangeScan;
  readonly #budget: PageBudget;
  /** A command has no later pages. */
  readonly #isCommand: boolean;
  #isCut = false;
  #revision: number;
  #operationCount = 0;
  #resultBytes = 0;
  #putRefusal: EtcdRefusal | null = null;
  #rangeRefusal: EtcdRefusal | null = null;

  constructor(view: EtcdView, scope: readonly string[], budget: PageBudget | null) {
    this.#view = view;
    this.#scope = scope;
    this.#isCommand = budget === null;
    this.#budget = budget ?? { keys: view.step.limits.rangeKeysMax, bytes: Infinity };
    this.#revision = view.revision;
    this.#scan = new RangeScan(view.step.store, view.step.limits.rangeKeysMax);
  }

  /** After a refusal, the caller must roll the step back. */
  run(operation: EtcdOperation): EtcdOperationDone | EtcdRefusal {
    const { limits, context } = this.#view.step;
    const apply = this.#plan(operation, true);
    if (this.#operationCount > limits.operationsMax)
      return refused("TOO_MANY", "operations", this.#operationCount, limits.operationsMax);
    const result = this.#scan.findRefusal() ?? this.#putRefusal ?? this.#rangeRefusal ?? apply();
    const bytes = this.#resultBytes + this.#operationCount * RESULT_BYTES;
    if (bytes > context.resultBytesMax) return refused("RESULT_TOO_LARGE", "result", bytes, context.resultBytesMax);
    const { rangeKeysMax } = limits;
    return this.#isCommand && this.#isCut
      ? refused("TOO_MANY", "keys in ranges", rangeKeysMax + 1, rangeKeysMax)
      : result;
  }

  #plan(operation: EtcdOperation, isAlone: boolean): Planned {
    this.#operationCount += 1;
    switch (operation.kind) {
      case "put":
        return this.#planPut(operation, isAlone);
      case "delete":
        return () => this.#delete(operation);
      case "range":
        return operation.revision === 0 ? () => this.#select(operation) : this.#planPastRead(operation);
      case "transaction": {
        const succeeded = operation.when.every((condition) => this.#holds(condition));
        const planned = (succeeded ? operation.operations : operation.otherwise).map((each) => this.#plan(each, false));
        return () => this.#applyAll(planned, succeeded);
      }
    }
  }

  #applyAll(planned: readonly Planned[], succeeded: boolean): EtcdOperationDone | EtcdRefusal {
    const results: EtcdOperationDone[] = [];
    for (const apply of planned) {
      const result = apply();
      if (isRefusal(result)) return result;
      results.push(result);
    }
    return { kind: "transaction", revision: this.#revision, succeeded, results };
  }

  #holds(condition: EtcdCompare): boolean {
    let isEmpty = true;
    for (const state of this.#scan.statesIn(condition.range, "", false)) {
      if (condition.kind === "value") this.#scan.countComparedBytes(condition.operand.length);
      if (!isMetBy(state, condition)) return false;
      isEmpty = false;
    }
    return !isEmpty || isMetBy(null, condition);
  }

  #planPut({ key, value, lease: id, withPrevious }: EtcdPut, isAlone: boolean): Planned {
    const { step } = this.#view;
    const needsKey = value === null || id === null;
    const before = needsKey || withPrevious ? step.store.get(key) : null;
    const absence = needsKey && before === null ? refused("KEY_ABSENT", key) : null;
    const lease = id === null || id === NO_LEASE ? null : this.#view.useLease(id, this.#scope);
    if (lease !== null && "kind" in lease) return this.#refusePut(isAlone ? lease : (absence ?? lease));
    if (absence !== null) return this.#refusePut(absence);
    const lifetime =
      id === null ? before! : lease === null ? FOREVER : { session: lease.owner, expiresAtMs: 0, lease: lease.id };
    return () => {
      const previous = withPrevious && before !== null ? toEtcdEntry(before) : null;
      this.#resultBytes += countEntryBytes(previous);
      this.#revision = step.revision;
      return step.put(key, value ?? before!.value, lifetime) ?? { kind: "put", revision: step.revision, previous };
    };
  }

  #refusePut(refusal: EtcdRefusal): Planned {
    this.#putRefusal ??= refusal;
    return () => refusal;
  }

  #delete({ range, withPrevious }: EtcdDelete): EtcdOperationDone | EtcdRefusal {
    const { step } = this.#view;
    const states: KeyState[] = [];
    for (const state of step.store.statesIn(toBounds(range), "", false))
      if (states.push(state) > step.changesMax) break;
    for (const { key } of states) {
      const refusal = step.delete(key);
      if (refusal !== null) return refusal;
      this.#revision = step.revision;
    }
    const previous = withPrevious ? states.map((state) => toEtcdEntry(state)) : [];
    this.#countEntries(previous);
    return { kind: "delete", revision: this.#revision, count: states.length, previous };
  }

  /** The history learns of a step only at its end, so it must be read before the first change. */
  #planPastRead(read: EtcdRange): Planned {
    const { revision, oldestRevision } = this.#view;
    if (read.revision > revision) this.#rangeRefusal ??= { kind: "failed", why: "future-revision" };
    if (read.revision < Math.min(oldestRevision, revision))
      this.#rangeRefusal ??= refused("COMPACTED", "revision", read.revision, oldestRevision);
    const result = this.#rangeRefusal ?? this.#select(read);
    return () => (isRefusal(result) ? result : { ...result, revision: this.#revision });
  }

  #select(read: EtcdRange): EtcdPage {
    const page = selectPage(read, this.#statesOf(read), this.#budget, this.#revision);
    this.#isCut ||= page.next !== null;
    this.#countEntries(page.entries);
    return page;
  }

  #statesOf({ range, revision, after, sortBy, isDescending }: EtcdRange): Iterable<KeyState> {
    const { step, history } = this.#view;
    const descends = sortBy === "key" && isDescending;
    if (revision !== 0 && revision < history.lastRevision)
      return lastStatesIn(step.store, history, toBounds(range), after, descends);
    if (range.kind !== "key") return step.store.statesIn(toBounds(range), after, descends);
    const state = step.store.get(range.from);
    return state === null ? [] : [state];
  }

  #countEntries(entries: readonly EtcdEntry[]): void {
    for (const entry of entries) this.#resultBytes += countEntryBytes(entry);
  }
}

function isMetBy(state: KeyState | null, { kind, operator, operand }: EtcdCompare): boolean {
  if (kind === "value") return state !== null && matchesOperator(compareBytes(state.value, operand), operator);
  if (kind === "lease") return matchesOperator(Number(BigInt(state?.lease ?? NO_LEASE) - BigInt(operand)), operator);
  return matchesOperator((state?.[kind] ?? 0) - operand, operator);
}
