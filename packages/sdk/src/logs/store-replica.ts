/**
 * Keeps the user's store up to date with a log, and answers calls and barriers (log rules 8 to 10).
 *
 * 1. An empty store loads the newest snapshot.
 * 2. The replica follows the log from the position of the store, and gives it each batch.
 * 3. After a batch, the calls of this replica get their results, and the waits that it has passed end.
 * 4. If the next entry was trimmed, the store loads a snapshot, and the replica follows from there.
 *
 * Invariants:
 * - The store gets each command once and in order, be it by `apply` or within a snapshot.
 * - A call returns only what `apply` has returned for its own entry. No error calls an appended command not applied.
 * - An outage never ends the replica. Once it has ended, no further batch begins, and the store is closed.
 */
import { type Code, QuorateError, reasonOf, warn } from "@quorate/base";
import { limitWait, shareTimeLimit } from "@quorate/client";
import { type CallOptions, callOptionsOf } from "@quorate/machine";
import { encodeLogValue, type Place, type StoredEntry } from "./entries.ts";
import { withOutcome } from "./failures.ts";
import { followLog } from "./follow.ts";
import type { GuardedStore } from "./guarded-store.ts";
import { SnapshotKeeper } from "./snapshot-keeper.ts";
import type { StoredLog } from "./stored-log.ts";
import type { ReplicateOptions } from "./types.ts";

/** The tag of the entry that `compare` appends. Its value is null, and stores do not get it. */
const MARKER = "compare";

export type AppendEntry = (entry: Uint8Array, options: CallOptions) => Promise<number>;

interface Wait {
  readonly index: number;
  end(error: QuorateError | null): void;
}

export class RunningReplica<Command, Result> {
  readonly ended: AbortSignal;
  readonly #stop = new AbortController();
  readonly #log: StoredLog;
  readonly #append: AppendEntry;
  readonly #store: GuardedStore<Command, Result>;
  readonly #keeper: SnapshotKeeper<Command, Result>;
  readonly #warn: (what: string) => void;
  readonly #running: Promise<void>;
  /** The open calls, by their tags. */
  readonly #calls = new Map<string, (result: Result) => void>();
  readonly #waits = new Set<Wait>();
  /** The open barriers. Each learns of every batch. */
  readonly #barriers = new Set<(entries: readonly Place[]) => void>();
  /** Unlike the place of the store, this passes markers too. */
  #place: Place;
  /** The index of the last snapshot that was loaded. */
  #loadedTo = 0;
  #comparing: Promise<void> = Promise.resolve();

  /** @param store - must be open. */
  constructor(log: StoredLog, append: AppendEntry, store: GuardedStore<Command, Result>, options: ReplicateOptions) {
    const { onWarning = log.connection.onWarning, snapshotBytes } = options;
    this.ended = this.#stop.signal;
    this.#log = log;
    this.#append = append;
    this.#store = store;
    this.#place = store.place;
    this.#warn = (what) => {
      try {
        onWarning(`${this.#subject} ${what}`);
      } catch (error) {
        warn(error as Error);
      }
    };
    this.#keeper = new SnapshotKeeper(log, store, this.ended, this.#warn, snapshotBytes);
    this.#running = this.#run();
    this.#running.catch((error: unknown) => this.#warn(`could not close its store: ${reasonOf(error)}`));
  }

  async call(command: Command, options: CallOptions = {}): Promise<Result> {
    const tag = this.#log.connection.newId();
    const applied = new Promise<Result>((resolve) => this.#calls.set(tag, resolve));
    try {
      const passed = this.#appendAndWait(encodeLogValue(command, tag), options);
      return await Promise.race([
        applied,
        passed.then((index) => (this.#calls.has(tag) ? this.#failPassed(index) : applied)),
      ]);
    } finally {
      this.#calls.delete(tag);
    }
  }

  async barrier(options: CallOptions = {}): Promise<void> {
    this.ended.throwIfAborted();
    const remaining = this.#limitTime(options);
    const before = this.#place;
    let end: Place | null = null;
    // After a restore, the store may pass the index of the end with entries that the log has lost.
    const passed: Place[] = [before];
    const note = (entries: readonly Place[]): void => {
      for (const { index, revision } of entries)
        if (end === null || index === end.index) passed.push({ index, revision });
    };
    this.#barriers.add(note);
    try {
      end = await this.#log.end(remaining());
      await this.#reach(end.index, remaining());
    } finally {
      this.#barriers.delete(note);
    }
    const { index, revision } = end;
    if (index < before.index || passed.some((own) => own.index === index && own.revision !== revision))
      throw this.#haltForChange();
  }

  async compare(options: CallOptions = {}): Promise<void> {
    if (!this.#store.hasDigest)
      throw new QuorateError("BAD_OPTION", "not-applied", 'compare: the store has no "digest".');
    const remaining = this.#limitTime(options);
    await this.#appendAndWait(encodeLogValue(null, MARKER), options);
    const { timeoutMs = 0, signal } = remaining();
    const late = (code: Code, why: string): Error => new QuorateError(code, "applied", `compare has ended: ${why}.`);
    await limitWait(this.#log.connection.clock, timeoutMs, signal, this.#comparing, late);
  }

  close(): Promise<void> {
    this.#end(new QuorateError("CLOSED", "not-applied", `${this.#subject} was closed.`));
    return this.#running;
  }

  get #subject(): string {
    return `This replica of ${JSON.stringify(this.#log.name)}`;
  }

  #limitTime(options: CallOptions): () => CallOptions {
    return shareTimeLimit(this.#log.connection.clock, callOptionsOf(options), this.#log.connection.defaultTimeoutMs);
  }

  async #appendAndWait(entry: Uint8Array, options: CallOptions): Promise<number> {
    this.ended.throwIfAborted();
    const remaining = this.#limitTime(options);
    const before = this.#place;
    const index = await this.#append(entry, options);
    if (index <= before.index) throw withOutcome(this.#haltForChange(), "unknown");
    await this.#reach(index, remaining()).catch((error: QuorateError) => {
      throw withOutcome(error, error.code === "LOG_CHANGED" ? "unknown" : "applied");
    });
    return index;
  }

  /** The store is past the entry of a call, but `apply` has not seen it. */
  #failPassed(index: number): never {
    if (index > this.#loadedTo) throw withOutcome(this.#haltForChange(), "unknown");
    const message = `The call was applied as entry ${index}. ${this.#subject} was behind, and has got it within a snapshot, without its result.`;
    throw new QuorateError("RESULT_LOST", "applied", message, { index });
  }

  async #reach(index: number, { timeoutMs = 0, signal }: CallOptions): Promise<void> {
    this.ended.throwIfAborted();
    if (index <= this.#place.index) return;
    let wait!: Wait;
    const reached = new Promise<void>((resolve, reject) => {
      wait = { index, end: (error) => (error === null ? resolve() : reject(error)) };
    });
    this.#waits.add(wait);
    await limitWait(this.#log.connection.clock, timeoutMs, signal, reached, (code, why) => {
      const message = `${this.#subject} is at entry ${this.#place.index}, and the wait for entry ${index} has ended: ${why}.`;
      return new QuorateError(code, "not-applied", message, { index });
    }).finally(() => this.#waits.delete(wait));
  }

  async #run(): Promise<void> {
    try {
      if (this.#place.index === 0) await this.#load();
      while (!this.ended.aborted) await this.#follow();
    } catch (error) {
      const message = `${this.#subject} has halted: ${reasonOf(error)}`;
      this.#end(
        error instanceof QuorateError
          ? withOutcome(error, "not-applied")
          : new QuorateError("HALTED", "not-applied", message, {}, null, error),
      );
    }
    await this.#keeper.saving;
    await this.#store.close();
  }

  async #follow(): Promise<void> {
    try {
      for await (const entries of followLog(this.#log, this.#place, this.ended)) {
        for (let rest = entries; rest.length > 0 && !this.ended.aborted;) {
          const marker = rest.findIndex(({ tag }) => tag === MARKER);
          const batch = marker < 0 ? rest : rest.slice(0, Math.max(1, marker));
          if (marker !== 0) await this.#apply(batch);
          else if (this.#store.hasDigest) this.#comparing = this.#compareAt(batch[0]!);
          this.#advance(batch);
          rest = rest.slice(batch.length);
        }
      }
    } catch (error) {
      const isTrimmed = error instanceof QuorateError && error.code === "TRIMMED";
      if (!isTrimmed || !(await this.#load())) throw error;
    }
  }

  async #apply(entries: readonly StoredEntry[]): Promise<void> {
    const results = await this.#store.apply(entries);
    for (const [offset, { tag }] of entries.entries()) {
      this.#calls.get(tag)?.(results[offset] as Result);
      this.#calls.delete(tag);
    }
    this.#keeper.noteApplied(entries);
  }

  /** The digest takes its turn at once, so it precedes the next batch. That batch does not wait for the cluster. */
  async #compareAt(marker: Place): Promise<void> {
    try {
      if (await this.#keeper.snapshots.offerDigest(marker, await this.#store.digest())) return;
      this.#warn(`differs from another one at entry ${marker.index}. Check that "apply" is deterministic.`);
    } catch (error) {
      if (!this.ended.aborted) this.#keeper.warnOfWrite("could not compare itself with the others", error);
    }
  }

  async #load(): Promise<boolean> {
    if (!(await this.#keeper.load(this.#place))) return false;
    this.#loadedTo = this.#store.place.index;
    this.#advance([this.#store.place]);
    return true;
  }

  #advance(entries: readonly Place[]): void {
    this.#place = entries.at(-1)!;
    for (const note of this.#barriers) note(entries);
    for (const wait of this.#waits) if (wait.index <= this.#place.index) wait.end(null);
  }

  #haltForChange(): QuorateError {
    const message = `${this.#subject} has entries that the log has lost, for example through a restore. Rescue what you need from its store, and delete it.`;
    const error = new QuorateError("LOG_CHANGED", "not-applied", message, { index: this.#place.index });
    this.#end(error);
    return error;
  }

  #end(reason: QuorateError): void {
    if (this.ended.aborted) return;
    this.#stop.abort(reason);
    for (const wait of this.#waits) wait.end(reason);
    if (reason.code !== "CLOSED") this.#warn(`has stopped with ${reason.code}. ${reason.message}`);
  }
}
