/** The machine `kv`: one store of keys, with the commands of Quorate's clients and those of etcd's. */
import { asKnobs, QuorateError } from "@quorate/base";
import {
  type CheckedPosition,
  must,
  addressOf,
  type At,
  type ExtendedDefinition,
  type Image,
  type MachineContext,
  type MachineDefinition,
  type StateHistory,
  type StateMachine,
  type Watcher,
} from "@quorate/machine";
import { etcdCommands, storeCodecs } from "./etcd/codecs.ts";
import { EtcdStore } from "./etcd/etcd-store.ts";
import { type EtcdCommand, forEtcd, isForEtcd, type StoreShape } from "./etcd/messages.ts";
import { toPlainOperation } from "./etcd/plain-operation.ts";
import { EtcdState } from "./etcd/state.ts";
import { kvCommands } from "./machine/codecs.ts";
import type { Command, KvShape } from "./machine/command.ts";
import { coordinatesInKv } from "./machine/coordination.ts";
import { History } from "./machine/history.ts";
import { createKvImage, KvRestore } from "./machine/image.ts";
import { nullIfDeleted } from "./machine/key-state.ts";
import { KV_LIMITS, type KvLimits } from "./machine/limits.ts";
import { checkSizes, KV_NAME, KvMachine } from "./machine/machine.ts";
import { Step } from "./machine/step.ts";
import { Store } from "./machine/store.ts";
import { Watches } from "./machine/watch.ts";

/**
 * Version of the whole state machine: its commands, its behaviour and its image format.
 *
 * - 1: The first version.
 * - 2: `KvLimits.rangeKeysMax` limits the ranges of a command.
 * - 3: The messages, leases and image items of `etcd/`.
 * - 4: The commands `resume`, `continue` and `import` there, and higher limits on the keys of a lease or a write.
 */
export const KV_VERSION = 4;

/**
 * Returns the definition of the key-value state machine. It stores keys in order, each with a
 * value, metadata, and possibly a session or an expiry. It also keeps the latest changes, for reads
 * of past revisions and for watches.
 *
 * @param limits - limits that differ from `KV_LIMITS`. They must be equal on all replicas.
 */
export function kvMachine(limits: Partial<KvLimits> = {}): MachineDefinition<KvShape> {
  const allLimits = { ...asKnobs("kv", KV_LIMITS), ...limits };
  const definition: ExtendedDefinition<StoreShape> = {
    name: KV_NAME,
    version: KV_VERSION,
    versionMin: 1,
    versionFor: (command) =>
      command.kind === "etcd" ? etcdCommands.versionOf(command.body, "kv") : kvCommands.versionOf(command, "kv"),
    revisionMinOf: (command: StoreShape["command"]) =>
      command.kind === "etcd" && command.body.kind === "continue" ? command.body.revision : 0,
    codecs: storeCodecs,
    limits: { ...allLimits },
    create: (context) => {
      checkSizes(allLimits, context.resultBytesMax);
      return new StoreMachine(new Store(), new History(allLimits), new EtcdState(), allLimits, context);
    },
    restore: (context, version) => {
      if (version > KV_VERSION || version < 1) {
        throw new QuorateError(
          "LOG_NEWER",
          `The image of the key-value store has version ${version}; this program reads up to ${KV_VERSION}. Start a newer program on this node.`,
          { outcome: "not-applied", detail: { version, known: KV_VERSION } },
        );
      }
      const state = new EtcdState();
      return new KvRestore(
        allLimits,
        (store, history) => new StoreMachine(store, history, state, allLimits, context),
        (kind, reader) => state.readItem(kind, reader),
      );
    },
  };
  // The messages for etcd are not public, and the reply to any other message is one of `KvShape`.
  return definition as MachineDefinition<KvShape>;
}

/** Returns the name of the machine with the version that `command` needs. */
export function etcdAddressOf(command: EtcdCommand): string {
  return addressOf(KV_NAME, etcdCommands.versionOf(command, "kv"));
}

export class StoreMachine implements StateMachine<StoreShape> {
  readonly #store: Store;
  readonly #kv: KvMachine;
  readonly #etcd: EtcdStore;
  readonly #state: EtcdState;

  constructor(store: Store, history: History, state: EtcdState, limits: KvLimits, context: MachineContext) {
    const step = new Step(store, history, limits, context);
    const watches = new Watches(history, limits.progressIntervalRevisions);
    this.#store = store;
    this.#kv = new KvMachine(store, history, limits, context, step, watches);
    this.#etcd = new EtcdStore(this.#kv, step, history, watches, state);
    this.#state = state;
  }

  apply(command: StoreShape["command"], at: At): StoreShape["result"] {
    return command.kind === "etcd" ? forEtcd(this.#etcd.apply(command.body, at)) : this.#kv.apply(command, at);
  }

  needsMemory(command: StoreShape["command"]): boolean {
    const plain = toPlainCommand(command);
    if (plain === null) return command.kind === "etcd" && command.body.kind === "grant";
    // Even small writes add up in a history that their number does not bound.
    return this.#etcd.history.isProlonged ? !this.#kv.freesSpace(plain) : this.#kv.needsMemory(plain);
  }

  freesSpace(command: StoreShape["command"]): boolean {
    const plain = toPlainCommand(command);
    if (plain !== null) return this.#kv.freesSpace(plain);
    // Without `open`, no client could delete anything.
    return command.kind === "etcd" && ["revoke", "compact", "open"].includes(command.body.kind);
  }

  coordinates(command: StoreShape["command"]): boolean {
    return command.kind !== "etcd" && coordinatesInKv(command);
  }

  /** Lets a full node see that keys were deleted, before a checkpoint has saved that. */
  get weightInBytes(): number {
    return this.#store.bytes;
  }

  history(): StateHistory<Command> {
    return this.#kv.history();
  }

  dueMs(): number {
    return Math.min(this.#kv.dueMs(), this.#state.expiry.dueMs());
  }

  advance(at: At): void {
    this.#kv.advance(at);
    this.#etcd.expireLeases(at);
  }

  dueMsFor(command: StoreShape["command"]): number {
    const plain = toPlainCommand(command);
    return plain === null ? Infinity : this.#kv.dueMsFor(plain);
  }

  advanceFor(command: StoreShape["command"], at: At): void {
    const plain = toPlainCommand(command);
    if (plain !== null) this.#kv.advanceFor(plain, at);
  }

  sessionEnded(session: number, at: At): void {
    this.#kv.sessionEnded(session, at);
  }

  entriesLost(at: At): void {
    this.#kv.entriesLost(at);
    this.#state.noteLoss(at);
  }

  query(query: StoreShape["query"]): StoreShape["answer"] {
    return query.kind === "etcd" ? forEtcd(this.#etcd.query(query.body)) : this.#kv.query(query);
  }

  watch(request: StoreShape["watch"], wake: () => void): Watcher<StoreShape["event"]> {
    if (!isForEtcd(request)) return this.#kv.watch(request, wake);
    const watcher = this.#etcd.watch(request.body, wake);
    return { pull: (bytesMax) => watcher.pull(bytesMax).map(forEtcd), close: () => watcher.close() };
  }

  image(): Image {
    return createKvImage(this.#etcd.step.store, this.#etcd.history, this.#state.freeze());
  }

  /** Unlike in a keyspace, all keys are in memory, and each change passes through the history. */
  assertInvariants(position: CheckedPosition): void {
    const { history, step } = this.#etcd;
    this.#kv.assertInvariants(position);
    this.#state.assertInvariants();
    const lastStates = history.listLastStates();
    for (const [key, state] of lastStates)
      must(this.#store.peek(key) === nullIfDeleted(state), "the store has the state after a key's last change", key);
    for (const { key, modRevision, session, lease } of this.#store.listLoaded()) {
      must(modRevision <= history.compactedTo || lastStates.has(key), "the history has each uncompacted change", key);
      must(history.findDeletedState(key) === null, "no key is both present and deleted", key);
      if (lease !== undefined) must(this.#state.findLease(lease)?.owner === session, "a key ends with its lease", key);
      else must(session === 0 || step.context.sessionLives(session), "an ephemeral key ends with its session", key);
    }
  }
}

/** See `toPlainOperation`. Returns null for a command that names no key. */
export function toPlainCommand(command: StoreShape["command"]): Command | null {
  if (command.kind !== "etcd") return command;
  return "operation" in command.body ? toPlainOperation(command.body.operation) : null;
}
