import { asKnobs, STORED_WORDS } from "@quorate/base";
import {
  type CheckedPosition,
  type At,
  type Draft,
  DueTable,
  type Forward,
  type Image,
  type LogServices,
  type MachineContext,
  type MachineDefinition,
  type Measured,
  notReady,
  type Preparing,
  refuse,
  type RowMachine,
  type Shardable,
  type StateHistory,
  type StateMachine,
  type Watcher,
} from "@quorate/machine";
import { hasKey, isOneKey, ROUTING_END, type Span } from "@quorate/ranges";
import type { Command, Result, WatchRequest } from "../../machine/command.ts";
import { coordinatesInKeyspace } from "../../machine/coordination.ts";
import { History } from "../../machine/history.ts";
import { createImageWithoutKeys, KvRestore } from "../../machine/image.ts";
import { countBytes, type KeyState } from "../../machine/key-state.ts";
import { KV_LIMITS, type KvLimits } from "../../machine/limits.ts";
import { KvMachine } from "../../machine/machine.ts";
import { listOverdueKeys } from "../../machine/overdue.ts";
import { collectPage, isDescending } from "../../machine/range.ts";
import { Step } from "../../machine/step.ts";
import { Store } from "../../machine/store.ts";
import { applyOperation } from "../../machine/transaction.ts";
import { Watches } from "../../machine/watch.ts";
import type { EntryCounts } from "../logs/entry-counts.ts";
import { type Append, isAppend, planAppend, type Unwatched } from "../logs/log-commands.ts";
import { KEYSPACE_MACHINE, tenantSpanOf } from "../routing.ts";
import { TableKeeper } from "../tables/table-keeper.ts";
import { TableReader } from "../tables/table-reader.ts";
import {
  asKvCommand,
  keyspaceCodecs,
  logVersionFor,
  type KeyspaceShape,
  type PageAnswer,
  type PageQuery,
  TENANTS_PER_ANSWER_MAX,
  type TenantsAnswer,
} from "./messages.ts";
import { toReason } from "./refusal-reason.ts";
import { describeRows } from "./rows.ts";
import { spansOfCommand, spansOfQuery } from "./spans.ts";
import { decodeStates, encodeStates, listParts } from "./state-lists.ts";
import { KeyspaceWatcher } from "./watcher.ts";

/** Limits of the keyspaces in one group. */
export interface KeyspaceLimits extends KvLimits {
  /** The history keeps a change or move for this long, and at most half as long again, unless another limit drops it. */
  readonly retentionMs: number;
  /** While the history holds more than `heavyBytes`, this time applies instead. So deleted and moved data is soon freed. */
  readonly heavyRetentionMs: number;
  readonly heavyBytes: number;
}

const KEYSPACE_LIMITS: KeyspaceLimits = {
  ...KV_LIMITS,
  // The codec limits routing keys. The key of a row of the meta table contains one.
  keyBytesMax: 8192,
  historyBytesMax: 64 << 20,
  compactionRevisionsMax: 1024,
  compactionChangesMax: 16_384,
  retentionMs: 600_000,
  heavyRetentionMs: 10_000,
  heavyBytes: 8 << 20,
};

/** Returns the machine that stores the keys of all keyspaces in one group, by their routing keys. */
export function keyspaceMachine(
  given: Partial<KeyspaceLimits> = {},
  counts?: EntryCounts,
): MachineDefinition<KeyspaceShape> {
  const limits = { ...asKnobs("keyspace", KEYSPACE_LIMITS), ...given };
  return {
    name: KEYSPACE_MACHINE,
    version: 1,
    logVersionFor,
    codecs: keyspaceCodecs,
    limits,
    create: (context) => new KeyspaceMachine(new Store(new DueTable()), new History(limits), limits, context, counts),
    restore: (context) =>
      new KvRestore(
        limits,
        (store, history) => new KeyspaceMachine(store, history, limits, context, counts),
        undefined,
        new Store(new DueTable()),
      ),
    sharding: {
      spansOfCommand,
      spansOfQuery,
      // A group serves its history also for keys that have left (rule 41).
      spansOfWatch: () => [],
      shardable: (machine) => machine as KeyspaceMachine,
    },
  };
}

class KeyspaceMachine implements StateMachine<KeyspaceShape>, Shardable<KeyspaceShape>, Preparing<KeyspaceShape> {
  readonly rows: RowMachine;
  readonly #store: Store;
  readonly #history: History;
  readonly #limits: KeyspaceLimits;
  readonly #context: MachineContext & LogServices;
  readonly #step: Step;
  readonly #watches: Watches;
  readonly #kv: KvMachine;
  readonly #tables: TableKeeper;
  readonly #tableReader: TableReader;
  readonly #entryCounts: EntryCounts | undefined;
  readonly #watchers = new Set<KeyspaceWatcher>();

  constructor(store: Store, history: History, limits: KeyspaceLimits, context: MachineContext, counts?: EntryCounts) {
    this.#entryCounts = counts;
    this.#store = store;
    this.#history = history;
    this.#limits = limits;
    this.#context = context;
    this.#step = new Step(store, history, limits, context, 1);
    this.#watches = new Watches(history, limits.progressIntervalRevisions);
    this.#kv = new KvMachine(store, history, limits, context, this.#step, this.#watches);
    const tables = (this.#tables = new TableKeeper(this.#step));
    this.#tableReader = new TableReader(store, limits, context);
    this.rows = describeRows({
      store,
      history,
      limits,
      tables,
      shardable: this,
      reservedKeys: () => this.#reservedKeys(),
    });
    history.limitsHeldBytes = () => store.rows!.isApart;
  }

  apply(command: KeyspaceShape["command"], at: At): Result {
    if (isAppend(command)) return this.#append(command, at);
    if (command.kind === "unwatched") return this.#applyUnwatched(command, at);
    const result = this.#kv.apply(
      command.kind === "record" ? this.#tables.plan(command) : command,
      at,
      this.#keepIndexes,
    );
    // Otherwise, `settle` would call the write applied.
    if (command.kind === "record" && result.kind === "refused") refuse(toReason(result));
    this.#watches.keepCursorsFresh();
    return result;
  }

  #append(command: Append, at: At): Result {
    const { puts, end } = this.#planAppend(command, at);
    const result = this.#kv.apply(puts, at);
    if (result.kind === "refused") refuse(toReason(result));
    this.#watches.keepCursorsFresh();
    this.#entryCounts?.add(command.prefix, "appended", command.entries.length);
    const { ranges } = this.#context;
    // From now on, a backup needs a pause (rule 43).
    if (command.kind === "appendEffects" && ranges) ranges.isEntangled = true;
    return { kind: "increment", value: end };
  }

  #planAppend(command: Append, at: At): ReturnType<typeof planAppend> {
    // The source may be frozen already, so the backup could have an entry without its cause (rule 74).
    if (command.kind === "appendEffects" && (this.#context.ranges?.pauses?.size ?? 0) > 0)
      notReady(STORED_WORDS["backup-pause"]);
    return planAppend(this.#store, command, at.revision);
  }

  /** Like a move, this changes the store, but not the history. */
  #applyUnwatched({ operation, readAt }: Unwatched, at: At): Result {
    if (readAt > 0 && readAt < (this.#context.ranges?.readsFrom ?? 0)) refuse("the group was restored meanwhile");
    const step = this.#step;
    step.begin(at);
    try {
      const result = applyOperation(step, operation, 0);
      if (result.kind === "refused") return result;
      for (const state of step.end()) {
        state.before = null;
        this.#entryCounts?.addChange(state);
      }
      this.#history.recordImport(at.revision);
      return result;
    } finally {
      step.rollBack();
    }
  }

  readonly #keepIndexes = (at: At): void => {
    const { accesses, refusal } = this.#tables.keepIndexes();
    if (accesses.length > 0) this.#context.ranges?.requireAdmitted(KEYSPACE_MACHINE, accesses, at);
    if (refusal !== null) refuse(refusal);
  };

  needsMemory(command: KeyspaceShape["command"]): boolean {
    if (isAppend(command)) return true;
    return (command.kind === "record" && command.action === "update") || this.#kv.needsMemory(asKvCommand(command));
  }

  freesSpace(command: KeyspaceShape["command"]): boolean {
    return !isAppend(command) && this.#kv.freesSpace(asKvCommand(command));
  }

  coordinates(command: KeyspaceShape["command"]): boolean {
    return !isAppend(command) && coordinatesInKeyspace(asKvCommand(command));
  }

  history(): StateHistory<Command> {
    return this.#kv.history();
  }

  dueMs(): number {
    return Math.min(this.#store.expiry.dueMs(this.#reservedKeys()), this.#historyDueMs());
  }

  advance(at: At): void {
    const { logTimeMs } = at;
    if (this.#historyDueMs() <= logTimeMs) this.#history.dropUntil(logTimeMs - this.#retentionMs(), logTimeMs);
    this.#kv.expire(this.#store.expiry.readDue(logTimeMs, this.#limits.expiriesMax, this.#reservedKeys()), at);
    this.#watches.keepCursorsFresh();
  }

  entriesLost(at: At): void {
    this.#kv.entriesLost(at);
  }

  dueMsFor(command: KeyspaceShape["command"]): number {
    return this.#kv.dueMsFor(asKvCommand(command));
  }

  advanceFor(command: KeyspaceShape["command"], at: At): void {
    const isReserved = this.#reservedKeys();
    const keys = listOverdueKeys(this.#store, asKvCommand(command), at.logTimeMs);
    this.#kv.expire(isReserved === undefined ? keys : keys.filter((key) => !isReserved(key)), at);
  }

  query(query: KeyspaceShape["query"]): KeyspaceShape["answer"] {
    if (query.kind === "select") return this.#tableReader.select(query);
    if (query.kind === "tenants") return this.#findTenants(query.from);
    return query.kind === "page" ? this.#readPage(query) : this.#kv.query(query);
  }

  watch(request: WatchRequest, wake: () => void): Watcher<KeyspaceShape["event"]> {
    const onClosed = (): void => void this.#watchers.delete(watcher);
    const watcher: KeyspaceWatcher = new KeyspaceWatcher(this.#history, this.#watches, request, wake, onClosed);
    this.#watchers.add(watcher);
    return watcher;
  }

  image(): Image {
    return this.#store.rows!.isApart ? createImageWithoutKeys(this.#store, this.#history) : this.#kv.image();
  }

  parts(): Iterable<readonly [key: string, bytes: Uint8Array]> {
    const frozen = this.#store.freeze(this.#history.lastRevision);
    return listParts(frozen.states(), () => frozen.release());
  }

  stage(at: At, run: (draft: Draft<KeyspaceShape>) => void): Uint8Array {
    return encodeStates(this.#draft(at, run), at.logTimeMs);
  }

  prepare(at: At, run: (draft: Draft<KeyspaceShape>) => void): () => void {
    const [states, { logTimeMs }] = [this.#draft(at, run), at];
    return () => this.#keep(states, logTimeMs);
  }

  #draft(at: At, run: (draft: Draft<KeyspaceShape>) => void): readonly KeyState[] {
    const step = this.#step;
    step.begin(at);
    let refusal = null as string | null;
    try {
      run({
        apply: (command) => {
          if (command.kind === "compact") return refuse("a transaction cannot compact the history");
          if (command.kind === "record") return refuse("a transaction writes a record by its key");
          if (command.kind === "appendEntries" || command.kind === "appendLatched" || command.kind === "unwatched")
            return refuse("a transaction writes an entry by its key");
          if (command.kind === "appendIf" || command.kind === "appendEffects") return this.#draftAppend(command, at);
          const result = applyOperation(step, command, 0);
          return result.kind === "refused" ? refuse(toReason(result)) : result;
        },
        finish: () => ({ refusal } = this.#tables.keepIndexes()).accesses,
      });
      if (refusal !== null) refuse(refusal);
      return step.stage();
    } finally {
      step.rollBack();
    }
  }

  #draftAppend(command: Append, at: At): Result {
    const { puts, end } = this.#planAppend(command, at);
    const result = applyOperation(this.#step, puts, 0);
    return result.kind === "refused" ? refuse(toReason(result)) : { kind: "increment", value: end };
  }

  commit(changes: Uint8Array, { revision, logTimeMs }: At): void {
    const store = this.#store;
    const states = decodeStates(changes).states.map((staged): KeyState => ({
      ...staged,
      createRevision: staged.createRevision === staged.modRevision ? revision : staged.createRevision,
      modRevision: revision,
      before: store.get(staged.key) ?? this.#history.findDeletedState(staged.key),
    }));
    this.#keep(states, logTimeMs);
  }

  #keep(states: readonly KeyState[], logTimeMs: number): void {
    const store = this.#store;
    if (states.length === 0) return;
    for (const state of states) {
      if (state.version === 0) store.delete(state.key);
      else store.put(state);
      this.#entryCounts?.addChange(state);
    }
    this.#history.record(states, "command", logTimeMs);
    this.#watches.wakeWatchersOf(states, "command");
    this.#watches.keepCursorsFresh();
  }

  isOverdue(span: Span, logTimeMs: number): boolean {
    const { expiry } = this.#store;
    return expiry.dueMs() <= logTimeMs && expiry.readDue(logTimeMs, 1, (key) => !hasKey(span, key)).length > 0;
  }

  blocksReader(span: Span): boolean {
    return this.#tables.stopsOldWriter(span);
  }

  measure(span: Span, keysMax: number, bytesMax: number): Measured {
    let [keys, bytes, revision] = [0, 0, 0];
    for (const state of this.#statesIn(span)) {
      if (keys > 0 && (keys >= keysMax || bytes >= bytesMax)) return { keys, bytes, revision, end: state.key };
      keys += 1;
      bytes += countBytes(state);
      revision = Math.max(revision, state.modRevision);
    }
    return { keys, bytes, revision, end: span.end };
  }

  size(): Pick<Measured, "keys" | "bytes"> {
    return { keys: this.#store.size, bytes: this.#store.bytes };
  }

  exportSpan(span: Span, at: At): Uint8Array {
    return encodeStates([...this.#statesIn(span)], at.logTimeMs);
  }

  importSpan(span: Span, exported: Uint8Array, at: At): void {
    const { states, logTimeMs } = decodeStates(exported);
    if (!states.every(({ key, version, modRevision }) => hasKey(span, key) && version > 0 && modRevision < at.revision))
      throw new TypeError("an export has a key outside its span, a deleted key, or one that is newer than the import");
    for (const state of states) {
      // Each group has its own log time, so a key keeps the time that it had left.
      const expiresAtMs = at.logTimeMs + Math.max(1, state.expiresAtMs - logTimeMs);
      this.#store.put(state.expiresAtMs === 0 ? state : { ...state, expiresAtMs });
    }
    this.#history.recordImport(at.revision);
    for (const watcher of this.#watchers) watcher.handleImport(span);
  }

  dropSpan({ from, end }: Span, forward: Forward, { revision, logTimeMs }: At): void {
    for (const { key } of [...this.#statesIn({ from, end })]) this.#store.delete(key);
    const departure = { revision, logTimeMs, from, end, group: forward.group, importRevision: forward.revision };
    this.#history.recordDeparture(departure);
    for (const watcher of this.#watchers) watcher.handleDeparture(departure);
  }

  assertInvariants(position: CheckedPosition): void {
    this.#kv.assertInvariants(position);
  }

  #statesIn(span: Span): Iterable<KeyState> {
    if (!isOneKey(span)) return this.#store.statesIn(span, "", false);
    const state = this.#store.get(span.from);
    return state === null ? [] : [state];
  }

  #readPage({ from, end, limit, flags }: PageQuery): PageAnswer {
    const descending = isDescending(flags);
    const span = this.#context.ranges?.clipToReadable(KEYSPACE_MACHINE, { from, end }, descending) ?? { from, end };
    const { entries, count, next } = collectPage(
      this.#store.statesIn(span, "", descending),
      Math.min(limit || Infinity, this.#store.rows!.pageRowsMax),
      flags,
      this.#limits,
    );
    return { kind: "page", from: span.from, end: span.end, entries, count, next };
  }

  /** Jumps from tenant to tenant, so the cost does not depend on the number of their keys. */
  #findTenants(from: string): TenantsAnswer {
    const wanted = { from, end: ROUTING_END };
    const { end } = this.#context.ranges?.clipToReadable(KEYSPACE_MACHINE, wanted, false) ?? wanted;
    const prefixes: string[] = [];
    let next = from;
    for (let jumps = 0; next < end && jumps < TENANTS_PER_ANSWER_MAX; jumps++) {
      const [first] = this.#statesIn({ from: next, end });
      const tenant = first === undefined ? null : tenantSpanOf(first.key);
      if (tenant !== null) prefixes.push(tenant.from);
      next = first === undefined ? end : (tenant?.end ?? `${first.key}\0`);
    }
    return { kind: "tenants", prefixes, next };
  }

  #reservedKeys(): ((key: string) => boolean) | undefined {
    return this.#context.ranges?.hasReserved === true ? this.#isReserved : undefined;
  }

  readonly #isReserved = (key: string): boolean => this.#context.ranges!.isReserved(KEYSPACE_MACHINE, key);

  #retentionMs(): number {
    const { retentionMs, heavyRetentionMs, heavyBytes } = this.#limits;
    return this.#history.heldBytes > heavyBytes ? heavyRetentionMs : retentionMs;
  }

  /** The delay lets one clock step drop many revisions. */
  #historyDueMs(): number {
    return this.#history.oldestLogTimeMs + 1.5 * this.#retentionMs();
  }
}
