import { QuorateError } from "@quorate/base";
import {
  type CheckedPosition,
  must,
  type At,
  type Image,
  type MachineContext,
  rulesOf,
  type StateHistory,
  type StateMachine,
  type Watcher,
} from "@quorate/machine";
import { QueueIndexes } from "../queues/queue-index.ts";
import {
  type Answer,
  type ChangeCause,
  type Command,
  type Event,
  type KvShape,
  type Query,
  type RangeDone,
  type RangeQuery,
  type ReadTransaction,
  refused,
  type Refused,
  type Result,
  type WatchRequest,
} from "./command.ts";
import { isConditionMet } from "./compare.ts";
import { type History, findStateAt } from "./history.ts";
import { createKvImage } from "./image.ts";
import { toKeyTuple } from "./key-state.ts";
import type { KvLimits } from "./limits.ts";
import { freesSpace, needsMemory } from "./memory.ts";
import { dueMsOfCommand, listOverdueKeys } from "./overdue.ts";
import { pastStatesIn } from "./past.ts";
import { toBounds, isDescending, collectPage } from "./range.ts";
import { RangeScan } from "./range-scan.ts";
import { countResultBytes } from "./result-size.ts";
import type { Step } from "./step.ts";
import type { Store } from "./store.ts";
import { applyOperation } from "./transaction.ts";
import type { Watches } from "./watch.ts";

/** Default name of the key-value machine in a log. */
export const KV_NAME = "kv";

/**
 * Throws if `resultBytesMax` is too small for a page of keys, or for a watch event with one change.
 * Such an event may contain two values: the new one and the previous one.
 */
export function checkSizes({ valueBytesMax, keyBytesMax, pageBytesMax }: KvLimits, resultBytesMax: number): void {
  const bytesNeeded = 2 * (Math.max(valueBytesMax, pageBytesMax / 2) + keyBytesMax) + 1024;
  if (bytesNeeded <= resultBytesMax) return;
  throw new QuorateError(
    "BAD_OPTION",
    `The key-value store cannot be made: its values and pages need results of ${bytesNeeded} bytes, and the log keeps results of ${resultBytesMax}. Lower valueBytesMax or pageBytesMax, or raise resultBytesMax.`,
    { outcome: "not-applied", detail: { bytesNeeded, resultBytesMax } },
  );
}

/** The keyspace machine also applies its commands and answers its queries by this class. */
export class KvMachine implements StateMachine<KvShape> {
  readonly #store: Store;
  readonly #history: History;
  readonly #limits: KvLimits;
  readonly #context: MachineContext;
  readonly #step: Step;
  readonly #watches: Watches;
  readonly #queues: QueueIndexes;

  constructor(store: Store, history: History, limits: KvLimits, context: MachineContext, step: Step, watches: Watches) {
    this.#store = store;
    this.#history = history;
    this.#limits = limits;
    this.#context = context;
    this.#step = step;
    this.#watches = watches;
    this.#queues = new QueueIndexes(store, limits);
  }

  /** @param beforeCommit - may change more keys. If it throws, nothing changes. */
  apply(command: Command, at: At, beforeCommit?: (at: At) => void): Result {
    if (command.kind === "compact") {
      this.#compact(command.revision, at);
      return { kind: "compact", compactedTo: this.#history.compactedTo };
    }
    this.#step.begin(at);
    try {
      const result = applyOperation(this.#step, command, 0);
      if (result.kind === "refused") this.#step.rollBack();
      else {
        beforeCommit?.(at);
        this.commit("command");
      }
      return result;
    } catch (error) {
      this.#step.rollBack();
      throw error;
    }
  }

  needsMemory(command: Command): boolean {
    return needsMemory(this.#store, command);
  }

  freesSpace(command: Command): boolean {
    return freesSpace(command);
  }

  history(): StateHistory<Command> {
    return {
      bytes: this.#history.heldBytes,
      planShortening: (bytesMax) => ({ kind: "compact", revision: this.#history.findRevisionToKeep(bytesMax) }),
    };
  }

  dueMs(): number {
    return Math.min(this.#store.expiry.dueMs(), this.#compactionDueMs());
  }

  advance(at: At): void {
    if (this.#compactionDueMs() <= at.logTimeMs) this.#compact(this.#history.compactedTo, at);
    this.#deleteAll(this.#store.expiry.readDue(at.logTimeMs, this.#limits.expiriesMax), "expired", at);
  }

  dueMsFor(command: Command): number {
    return dueMsOfCommand(this.#store, command);
  }

  advanceFor(command: Command, at: At): void {
    this.#deleteAll(listOverdueKeys(this.#store, command, at.logTimeMs), "expired", at);
  }

  expire(keys: readonly string[], at: At): void {
    this.#deleteAll(keys, "expired", at);
  }

  sessionEnded(session: number, at: At): void {
    this.#deleteAll(this.#store.listSessionKeys(session), "session-ended", at);
  }

  /** Clients may have seen changes that no longer exist, so no older watch may continue. */
  entriesLost({ revision }: At): void {
    this.#history.restoreBounds(revision, revision);
    this.#watches.endAll();
  }

  query(query: Query): Answer {
    switch (query.kind) {
      case "get":
        return this.#get(query.key, query.atRevision);
      case "range":
        return this.#range(query);
      case "transaction":
        return this.#readTransaction(query);
      case "status":
        return this.#status();
      case "queue":
        return this.#queues.answer(query);
    }
  }

  watch(request: WatchRequest, wake: () => void): Watcher<Event> {
    return this.#watches.open(request, wake);
  }

  image(): Image {
    return createKvImage(this.#store, this.#history);
  }

  /** Those that hold for `kv` and for the keyspaces. */
  assertInvariants({ revision }: CheckedPosition): void {
    const { lastRevision } = this.#history;
    this.#step.assertInvariants();
    this.#store.assertInvariants();
    this.#history.assertInvariants();
    this.#queues.assertInvariants();
    must(lastRevision <= revision, "the store has no revision that the log has not reached");
    // `Store.freeze` relies on this. A step that is not rolled back completely breaks it.
    for (const { key, modRevision } of this.#store.listLoaded())
      must(modRevision <= lastRevision, "no key is newer than the last revision", key);
  }

  #compact(revision: number, at: At): void {
    this.#history.compact(revision, at.logTimeMs);
    this.#watches.keepCursorsFresh();
  }

  #compactionDueMs(): number {
    return rulesOf(this.#context.logVersion).compactsByClock ? this.#history.compactionDueMs : Infinity;
  }

  #status(): Answer {
    const { size, bytes } = this.#store;
    const { lastRevision, compactedTo, revisions, bytes: historyBytes } = this.#history;
    return { kind: "status", keys: size, bytes, lastRevision, compactedTo, historyRevisions: revisions, historyBytes };
  }

  #get(key: string, atRevision: number): Answer {
    if (atRevision !== 0 && atRevision < this.#history.compactedTo) return this.#compactedRefusal(atRevision);
    const presentState = this.#store.get(key);
    const state =
      atRevision === 0 ? presentState : findStateAt(presentState ?? this.#history.findDeletedState(key), atRevision);
    return { kind: "get", entry: state === null ? null : toKeyTuple(state, true) };
  }

  #range({ range, after, limit, flags, atRevision }: RangeQuery): Answer {
    const bounds = toBounds(range);
    const descending = isDescending(flags);
    if (atRevision === 0 || atRevision >= this.#history.lastRevision) {
      return collectPage(this.#store.statesIn(bounds, after, descending), limit, flags, this.#limits);
    }
    if (atRevision < this.#history.compactedTo) return this.#compactedRefusal(atRevision);
    const states = pastStatesIn(this.#store, this.#history, atRevision, bounds, after, descending);
    return collectPage(states, limit, flags, this.#limits);
  }

  #readTransaction({ when, operations, otherwise }: ReadTransaction): Answer {
    const { operationsMax, pageBytesMax, rangeKeysMax } = this.#limits;
    const operationCount = when.length + operations.length + otherwise.length;
    if (operationCount > operationsMax) return refused("TOO_MANY", "operations", operationCount, operationsMax);
    const scan = new RangeScan(this.#store, rangeKeysMax);
    const reader = { store: this.#store, scan, context: this.#step.context };
    const succeeded = when.every((condition) => isConditionMet(reader, condition));
    const conditionRefusal = scan.findRefusal();
    if (conditionRefusal !== null) return conditionRefusal;
    const results: RangeDone[] = [];
    let bytes = 0;
    for (const { range, after, limit, flags } of succeeded ? operations : otherwise) {
      const result = collectPage(scan.statesIn(range, after, isDescending(flags)), limit, flags, this.#limits);
      bytes += countResultBytes(result);
      const refusal = scan.findRefusal();
      if ((bytes > pageBytesMax || refusal !== null) && results.length > 0) break;
      if (refusal !== null) return refusal;
      results.push(result);
    }
    return { kind: "transaction", succeeded, results };
  }

  #compactedRefusal(atRevision: number): Refused {
    return refused("COMPACTED", "revision", atRevision, this.#history.compactedTo);
  }

  #deleteAll(keys: readonly string[], cause: ChangeCause, at: At): void {
    if (keys.length === 0) return;
    this.#step.begin(at);
    try {
      for (const key of keys) this.#step.deleteUnchecked(key);
      this.commit(cause);
    } catch (error) {
      this.#step.rollBack();
      throw error;
    }
  }

  /** Ends the step that has begun, and publishes its changes. */
  commit(cause: ChangeCause): void {
    const states = this.#step.end();
    if (states.length === 0) return;
    this.#history.record(states, cause, this.#step.logTimeMs);
    this.#queues.noteChanges(states);
    this.#watches.wakeWatchersOf(states, cause);
  }
}
