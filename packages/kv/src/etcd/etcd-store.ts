import { Knob, QuorateError } from "@quorate/base";
import type { At, Watcher } from "@quorate/machine";
import { FLAG_PREVIOUS, refused, type WatchRequest } from "../machine/command.ts";
import type { History } from "../machine/history.ts";
import { createDeletedState } from "../machine/key-state.ts";
import type { KvMachine } from "../machine/machine.ts";
import type { Step } from "../machine/step.ts";
import type { Watches } from "../machine/watch.ts";
import { ETCD_IMPORTS_SINCE } from "./codecs.ts";
import { type EtcdView, Evaluation } from "./evaluation.ts";
import {
  type EtcdChange,
  type EtcdCommand,
  type EtcdOperation,
  type EtcdQuery,
  type EtcdRefusal,
  type EtcdShape,
  type EtcdStatus,
  isRefusal,
  NO_LEASE,
  onlyReads,
} from "./messages.ts";
import { toEtcdEntry } from "./select.ts";
import type { EtcdState, Lease } from "./state.ts";

type Result = EtcdShape["result"];

/** Kubernetes compacts every five minutes, to the revision of its last compaction. */
const HISTORY_MS = new Knob("etcd.historyMs", 600_000);
/** All their ids fit into one answer. */
export const LEASES_MAX = 150_000;
/** A full config map of Kubernetes has 1 MiB without its metadata. */
export const ETCD_VALUE_FACTOR = 1.5;
/** etcd has no such limit. With the defaults, the longest step takes about a second. */
export const ETCD_KEYS_FACTOR = 10;
/** An id that the store chooses is this number plus the revision, far from those that people choose. */
const FIRST_ID = 1n << 62n;
const REVISIONS_END = 1n << 53n;

/** Applies the commands and answers the queries of etcd's clients, on the keys of `KvMachine`. */
export class EtcdStore implements EtcdView {
  readonly step: Step;
  readonly history: History;
  readonly #kv: KvMachine;
  readonly #watches: Watches;
  readonly #state: EtcdState;

  constructor(kv: KvMachine, step: Step, history: History, watches: Watches, state: EtcdState) {
    this.#kv = kv;
    this.step = step;
    this.history = history;
    this.#watches = watches;
    this.#state = state;
    if (state.opening !== null) history.keepsMs = HISTORY_MS.value;
  }

  get revision(): number {
    return Math.max(this.history.lastRevision, this.#state.opening?.revision ?? 1);
  }

  get oldestRevision(): number {
    return Math.max(this.history.compactedTo + 1, this.#state.opening?.revision ?? 1);
  }

  apply(command: EtcdCommand, at: At): Result {
    switch (command.kind) {
      case "write":
        return this.#write(command.operation, command.scope, at);
      case "grant":
        return this.#grant(command.id, command.ttlSeconds, at);
      case "compact":
        return this.#compact(command.revision, at);
      case "open":
        return this.#open(command.clusterId, at);
      case "resume":
        this.#state.resumedAtMs = at.logTimeMs;
        return this.#status();
      case "continue":
        return this.#continue(command.revision);
      case "import":
        return this.#import(command.source, command.operation, at);
      default:
        return this.#applyToLease(command, at);
    }
  }

  query(query: EtcdQuery): Result {
    if (query.kind === "get") return this.#get(query.key);
    if (query.kind === "status") return this.#status();
    if (query.kind === "leases") return { kind: "leases", revision: this.revision, ids: this.#state.listLeaseIds() };
    if (query.kind === "imports")
      return { kind: "imports", revision: this.revision, spans: this.#state.listImports(query.source) };
    if (!onlyReads(query.operation))
      throw new QuorateError("BAD_COMMAND", "a query cannot write", { outcome: "not-applied" });
    const { countKeysMax, pageBytesMax } = this.step.limits;
    return new Evaluation(this, [], { keys: countKeysMax, bytes: pageBytesMax }).run(query.operation);
  }

  watch(request: WatchRequest, wake: () => void): Watcher<EtcdShape["event"]> {
    const withPrevious = (request.flags & FLAG_PREVIOUS) !== 0;
    return this.#watches.openForNode(request, wake, ({ key, revision, before, after }): EtcdChange => [
      toEtcdEntry(after ?? createDeletedState(key, revision, null)),
      withPrevious && before !== null ? toEtcdEntry(before) : null,
    ]);
  }

  /** Ends the leases that are due, or as many as one step may. The others can still be renewed. */
  expireLeases(at: At): void {
    const { limits, store } = this.step;
    let keyCount = 0;
    for (const id of this.#state.expiry.readDue(at.logTimeMs, limits.expiriesMax)) {
      if (keyCount >= limits.expiriesMax) return;
      const lease = this.#state.findLease(id)!;
      if (this.#state.endOf(lease) > Math.max(lease.endsAtMs, at.logTimeMs)) {
        this.#state.renew(lease, this.#state.resumedAtMs);
        continue;
      }
      keyCount += store.countSessionKeys(lease.owner);
      this.#end(lease, at);
    }
  }

  useLease(id: string, scope: readonly string[]): Lease | EtcdRefusal {
    const lease = this.#state.findLease(id);
    if (lease === undefined) return { kind: "failed", why: "no-lease" };
    if (scope.includes("")) return lease;
    for (const key of this.step.store.sessionKeys(lease.owner))
      if (!scope.some((prefix) => key.startsWith(prefix))) return { kind: "failed", why: "foreign-lease" };
    return lease;
  }

  #get(key: string): Result {
    const state = this.step.store.get(key);
    const entries = state === null ? [] : [toEtcdEntry(state)];
    return { kind: "range", revision: this.revision, entries, count: entries.length, next: null };
  }

  #write(operation: EtcdOperation, scope: readonly string[], at: At): Result {
    const { step } = this;
    const keysFactor = at.version >= ETCD_IMPORTS_SINCE ? ETCD_KEYS_FACTOR : 1;
    step.begin(at, Math.floor(step.limits.valueBytesMax * ETCD_VALUE_FACTOR), keysFactor);
    try {
      const result = new Evaluation(this, scope, null).run(operation);
      if (!isRefusal(result)) this.#kv.commit("command");
      return result;
    } finally {
      step.rollBack();
    }
  }

  #import(source: string, operation: EtcdOperation, at: At): Result {
    const previous = this.history.lastRevision;
    const result = this.#write(operation, [""], at);
    if (this.history.lastRevision === at.revision) this.#state.noteImport(source, previous, at.revision);
    return result;
  }

  /** The log has skipped to `revision` before this step. An `open` that is still to come begins above it. */
  #continue(revision: number): Result {
    const { opening } = this.#state;
    if (opening !== null && revision > opening.revision) this.#state.opening = { ...opening, revision };
    return this.#status();
  }

  #grant(chosenId: string, ttlSeconds: number, at: At): Result {
    const state = this.#state;
    if (state.findLease(chosenId) !== undefined) return { kind: "failed", why: "lease-exists" };
    if (state.leaseCount >= LEASES_MAX) return refused("TOO_MANY", "leases", state.leaseCount + 1, LEASES_MAX);
    let freeId = FIRST_ID + BigInt(at.revision);
    while (state.findLease(String(freeId)) !== undefined) freeId -= REVISIONS_END;
    const id = chosenId === NO_LEASE ? String(freeId) : chosenId;
    state.renew({ id, owner: at.revision, ttlSeconds }, at.logTimeMs);
    return this.#describeLease(id, false, at);
  }

  #applyToLease(command: Extract<EtcdCommand, { readonly id: string; readonly scope: unknown }>, at: At): Result {
    const { kind, id, scope } = command;
    if (kind === "revoke" || this.#state.findLease(id) !== undefined) {
      const lease = this.useLease(id, scope);
      if ("kind" in lease) return lease;
      if (kind === "renew" && !this.#state.isRenewable(lease)) return this.#describeLease(NO_LEASE, false, at);
      if (kind === "renew") this.#state.renew(lease, at.logTimeMs);
      if (kind === "revoke") this.#end(lease, at);
    }
    return this.#describeLease(id, command.kind === "inspect" && command.withKeys, at);
  }

  #describeLease(id: string, withKeys: boolean, { logTimeMs }: At): Result {
    const { revision } = this;
    const lease = this.#state.findLease(id);
    if (lease === undefined) return { kind: "lease", revision, id, ttlSeconds: 0, leftSeconds: -1, keys: [] };
    const leftSeconds = Math.max(0, Math.floor((this.#state.endOf(lease) - logTimeMs) / 1000));
    const keys = withKeys ? this.step.store.listSessionKeys(lease.owner) : [];
    return { kind: "lease", revision, id, ttlSeconds: lease.ttlSeconds, leftSeconds, keys };
  }

  #end({ id, owner }: Lease, at: At): void {
    this.#kv.sessionEnded(owner, at);
    this.#state.deleteLease(id);
  }

  /** Unlike after the store's own `compact`, the changes of `revision` can still be watched. */
  #compact(revision: number, { logTimeMs }: At): Result {
    const { opening } = this.#state;
    if (opening === null || revision > this.revision) return { kind: "failed", why: "future-revision" };
    if (revision < 0 || (opening.compactedAt > 0 && revision <= opening.compactedAt))
      return refused("COMPACTED", "revision", 0, opening.compactedAt);
    this.#state.opening = { ...opening, compactedAt: revision };
    this.history.compact(revision - 1, logTimeMs);
    this.#watches.keepCursorsFresh();
    return this.#status();
  }

  #open(clusterId: number, at: At): Result {
    if (this.#state.opening?.clusterId !== clusterId) {
      this.#state.noteLoss(at);
      this.#state.opening = { lostAt: 0, ...this.#state.opening, clusterId, revision: at.revision, compactedAt: 0 };
      this.history.keepsMs = HISTORY_MS.value;
    }
    return this.#status();
  }

  #status(): EtcdStatus {
    const { revision, oldestRevision, history } = this;
    const { store, limits } = this.step;
    const clusterId = this.#state.opening?.clusterId ?? null;
    const isFull = store.bytes + limits.valueBytesMax > limits.storeBytesMax;
    return { kind: "status", revision, oldestRevision, clusterId, bytes: store.bytes + history.bytes, isFull };
  }
}
