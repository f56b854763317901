/**
 * Answers the calls, barriers and comparisons of one replica (log rules 8 to 10), while its feeder applies the log.
 *
 * Invariants:
 * - Nothing is appended before the position of the store is checked.
 * - A call returns only what `apply` has returned for its own entry. No error calls an appended command not applied,
 *   unless an operator has skipped it.
 * - While the store is in doubt, calls and barriers wait. A result that was computed before a repair is never returned.
 */
import { type Code, createSortedMap, hasCode, QuorateError, reasonOf, type SortedMap, warn } from "@quorate/base";
import { limitWait, pause, shareTimeLimit } from "@quorate/client";
import { type CallOptions, callOptionsOf } from "@quorate/machine";
import type { Appender, Reservation } from "../logs/appender.ts";
import { encodeLogValue, type Place } from "../logs/entries.ts";
import { withOutcome } from "../logs/failures.ts";
import type { LatchOptions } from "../logs/latch.ts";
import type { StoredLog } from "../logs/stored-log.ts";
import type { GuardedStore } from "./local/guarded-store.ts";
import { encodeMarker } from "./shared/markers.ts";
import { StoreKeys } from "./shared/store-keys.ts";
import type { ReplicateOptions, StoreComparison } from "./shared/store-types.ts";
import { type StoreVersions, tagOfCall } from "./shared/store-versions.ts";
import { waitMs } from "./shared/waits.ts";
import { type FeederListener, StoreFeeder } from "./store-feeder.ts";
import { CallGate } from "./versions/call-gate.ts";

export type AppendEntry = (entry: Uint8Array, options: LatchOptions, reservation?: Reservation) => Promise<number>;

/** What a request awaits before it appends. A comparison needs no `trust`, because it may end a doubt. */
type Need = "start" | "trust";

interface Wait {
  readonly index: number;
  readonly serial: number;
  end(error: QuorateError | null): void;
}

interface OpenCall<Result> {
  readonly remaining: () => CallOptions;
  resolve(result: Result | Promise<Result>): void;
  reject(error: QuorateError): void;
}

export class RunningReplica<Command, Result> {
  readonly ended: AbortSignal;
  readonly #startup = Promise.withResolvers<void>();
  /** Resolves when the feeder has started, or the replica has ended. */
  readonly started: Promise<void> = this.#startup.promise;
  readonly #stop = new AbortController();
  readonly #log: StoredLog;
  readonly #title: string;
  readonly #append: AppendEntry;
  readonly #appender: () => Pick<Appender, "reserve" | "holdUntil">;
  readonly #hasDigest: boolean;
  readonly #versions: StoreVersions | null;
  readonly #gate: CallGate | null;
  readonly #feeder: StoreFeeder<Command, Result>;
  readonly #warn: (what: string) => void;
  readonly #running: Promise<void>;
  /** The open calls, by their tags. */
  readonly #calls = new Map<string, OpenCall<Result>>();
  /** By index, so that a batch passes only the waits that it ends. */
  readonly #waits: SortedMap<Wait, true> = createSortedMap(
    (one, other) => one.index - other.index || one.serial - other.serial,
  );
  #lastWait = 0;
  /** The open barriers. Each learns of every batch. */
  readonly #barriers = new Set<(entries: readonly Place[]) => void>();
  /** These wait for the start, or for the end of a doubt. */
  readonly #held = new Set<() => void>();
  #startWaits = 0;

  /** @param store - must be open. */
  constructor(
    log: StoredLog,
    append: AppendEntry,
    appender: () => Pick<Appender, "reserve" | "holdUntil">,
    store: GuardedStore<Command, Result>,
    options: ReplicateOptions,
  ) {
    const { onWarning = log.connection.onWarning, name = "" } = options;
    const keys = new StoreKeys(log, name, this.#stop.signal);
    this.ended = this.#stop.signal;
    this.#log = log;
    this.#title = keys.title;
    this.#append = append;
    this.#appender = appender;
    this.#hasDigest = store.hasDigest;
    this.#versions = store.versions;
    this.#gate =
      store.versions &&
      new CallGate(keys, store.versions, {
        barrier: (limits) => this.barrier(limits),
        awaitsSnapshot: () => this.#feeder.state.current === "awaiting-snapshot",
      });
    this.#warn = (what) => {
      try {
        onWarning(`${this.#subject} ${what}`);
      } catch (error) {
        warn(error as Error);
      }
    };
    this.#feeder = new StoreFeeder(keys, store, this.#listen(), options);
    this.#feeder.standing.onChange(() => this.#releaseHeld());
    this.#running = this.#feeder.run();
    this.#running.catch((error: unknown) => this.#warn(`could not close its store: ${reasonOf(error)}`));
  }

  async call(command: Command, options: CallOptions = {}): Promise<Result> {
    this.#versions?.checkCall(command);
    const tag = tagOfCall(this.#log.connection.newId(), this.#versions);
    const remaining = this.#limitTime(options);
    const applied = new Promise<Result>((resolve, reject) => this.#calls.set(tag, { remaining, resolve, reject }));
    try {
      const passed = this.#send(command, encodeLogValue(command, tag), options, remaining);
      return await Promise.race([
        applied,
        passed.then(
          (index) => (this.#calls.has(tag) ? this.#failPassed(index) : applied),
          (error: Error) => (this.#calls.has(tag) ? Promise.reject(error) : applied),
        ),
      ]);
    } finally {
      this.#calls.delete(tag);
    }
  }

  async barrier(options: CallOptions = {}): Promise<void> {
    this.ended.throwIfAborted();
    const remaining = this.#limitTime(options);
    if (this.#isChecking) await this.#awaitStart(remaining(), "start");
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
    if (this.#mayBeInDoubt) await this.#awaitTrust(remaining);
  }

  async compare(options: CallOptions = {}): Promise<StoreComparison> {
    if (!this.#hasDigest)
      throw new QuorateError("BAD_OPTION", 'compare: the store has no "digest".', { outcome: "not-applied" });
    const remaining = this.#limitTime(options);
    if (this.#isChecking) await this.#awaitStart(remaining(), "start");
    let index = await this.#appendAndWait(encodeMarker(null), { ...options, ...remaining() }, "start");
    // The store may have passed the marker within a snapshot.
    while ((this.#feeder.lastComparison?.index ?? 0) < index)
      index = await this.#appendAndWait(encodeMarker(null), remaining(), "start");
    const { found, done } = this.#feeder.lastComparison!;
    const { timeoutMs = 0, signal } = remaining();
    const late = (code: Code, why: string): Error =>
      new QuorateError(code, `compare has ended: ${why}.`, { outcome: "applied" });
    try {
      await limitWait(this.#log.connection.clock, timeoutMs, signal, done, late);
    } catch (error) {
      const cause: unknown = this.ended.aborted ? this.ended.reason : error;
      if (!(cause instanceof QuorateError))
        throw new QuorateError("MACHINE_FAULT", `compare has failed: ${reasonOf(cause)}`, {
          outcome: "applied",
          cause,
        });
      // At the deadline, the replicas that have not voted count as silent.
      if (found.latest === null || !hasCode(cause, "DEADLINE")) throw withOutcome(cause, "applied");
    }
    return found.latest!;
  }

  close(): Promise<void> {
    this.#end(new QuorateError("CLOSED", `${this.#subject} was closed.`, { outcome: "not-applied" }));
    return this.#running;
  }

  get #subject(): string {
    return `This replica of ${this.#title}`;
  }

  get #place(): Place {
    return this.#feeder.place;
  }

  get #isChecking(): boolean {
    return this.#feeder.state.current === "checking";
  }

  /** An empty store has no position to check. Later calls must not overtake those that still wait. */
  get #mustAwaitStart(): boolean {
    return this.#startWaits > 0 || (this.#isChecking && this.#place.index > 0) || this.#feeder.standing.isInDoubt;
  }

  get #mayBeInDoubt(): boolean {
    return this.#feeder.standing.isInDoubt || this.#feeder.comparer.hasOpenCount;
  }

  /** The store may belong to another cluster, which is then the one that its callers mean. */
  async #awaitStart(limits: CallOptions, need: Need): Promise<void> {
    this.#startWaits += 1;
    try {
      await (need === "trust" ? this.#hold(limits) : this.#limitWait(limits, this.started));
    } finally {
      this.#startWaits -= 1;
    }
    this.ended.throwIfAborted();
  }

  /** Resolves when no vote that is stored now speaks against the store. */
  async #awaitTrust(remaining: () => CallOptions): Promise<void> {
    const { comparer, standing } = this.#feeder;
    if (comparer.hasOpenCount) await this.#limitWait(remaining(), comparer.recount());
    while (standing.isInDoubt && !this.ended.aborted) await this.#hold(remaining());
    this.ended.throwIfAborted();
  }

  /** Holds end in the order in which they have begun. */
  async #hold(limits: CallOptions): Promise<void> {
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    this.#held.add(release);
    this.#releaseHeld();
    await this.#limitWait(limits, released).finally(() => this.#held.delete(release));
  }

  #releaseHeld(): void {
    if (!this.ended.aborted && (this.#isChecking || this.#feeder.standing.isInDoubt)) return;
    for (const release of this.#held) release();
    this.#held.clear();
  }

  #limitWait({ timeoutMs = 0, signal }: CallOptions, work: Promise<void>): Promise<void> {
    return limitWait(this.#log.connection.clock, timeoutMs, signal, work, (code, why) => {
      const what = this.#isChecking
        ? "could not yet check its position in the log"
        : "could not yet vouch for its data";
      return new QuorateError(code, `${this.#subject} ${what}: ${why}.${this.#explainDoubt()}`, {
        outcome: "not-applied",
      });
    });
  }

  #explainDoubt(): string {
    const { explanation } = this.#feeder.standing;
    return explanation === null ? "" : ` It answers nothing, because ${explanation}.`;
  }

  /** Returns the result of the entry `index` once the store is beyond doubt. */
  async #vouchFor(result: Result, index: number, remaining: () => CallOptions): Promise<Result> {
    const { repairCount } = this.#feeder.standing;
    await this.#awaitTrust(remaining).catch((error: QuorateError) => {
      throw withOutcome(error, error.code === "LOG_CHANGED" ? "unknown" : "applied");
    });
    if (this.#feeder.standing.repairCount === repairCount) return result;
    const message = `The call was applied as entry ${index}. ${this.#subject} has computed its result from data that were in doubt, and has since replaced them.`;
    throw new QuorateError("RESULT_LOST", message, { outcome: "applied", detail: { index } });
  }

  #limitTime(options: CallOptions): () => CallOptions {
    return shareTimeLimit(this.#log.connection.clock, callOptionsOf(options), this.#log.connection.defaultTimeoutMs);
  }

  #send(command: Command, entry: Uint8Array, options: CallOptions, remaining: () => CallOptions): Promise<number> {
    if (this.#gate === null) return this.#appendAndWait(entry, options, "trust");
    // Otherwise later appends of the connection would overtake a call that waits at the gate.
    const reservation = this.#gate.isOpenFor(command) && !this.#mustAwaitStart ? undefined : this.#appender().reserve();
    const send = (): Promise<number> =>
      this.#appendAndWait(entry, { ...options, ...remaining() }, "trust", reservation);
    return this.#gate.pass(command, remaining, send).finally(reservation?.cancel);
  }

  async #appendAndWait(
    entry: Uint8Array,
    options: CallOptions,
    need: Need,
    reservation?: Reservation,
  ): Promise<number> {
    this.ended.throwIfAborted();
    const remaining = this.#limitTime(options);
    const isDelayed = this.#mustAwaitStart;
    if (isDelayed) await this.#awaitStart(remaining(), need);
    const before = this.#place;
    const index = await this.#append(entry, isDelayed ? { ...options, ...remaining() } : options, reservation);
    if (index <= before.index) throw withOutcome(this.#haltForChange(), "unknown");
    await this.#reach(index, remaining()).catch((error: QuorateError) => {
      throw withOutcome(error, error.code === "LOG_CHANGED" ? "unknown" : "applied");
    });
    return index;
  }

  /** The error may end this process, and another engine cannot tell by itself that the call has failed. */
  async #awaitPublication(): Promise<void> {
    const published = new AbortController();
    void this.#feeder.witness!.publish().then(() => published.abort());
    await pause(this.#log.connection.clock, waitMs("publication"), published.signal);
  }

  /** The store is past the entry of a call, but `apply` has not seen it. */
  #failPassed(index: number): never {
    if (index > this.#feeder.loadedTo) throw withOutcome(this.#haltForChange(), "unknown");
    const message = `The call was applied as entry ${index}. ${this.#subject} was behind, and has got it within a snapshot, without its result.`;
    throw new QuorateError("RESULT_LOST", message, { outcome: "applied", detail: { index } });
  }

  async #reach(index: number, { timeoutMs = 0, signal }: CallOptions): Promise<void> {
    this.ended.throwIfAborted();
    if (index <= this.#place.index) return;
    let wait!: Wait;
    const reached = new Promise<void>((resolve, reject) => {
      wait = { index, serial: ++this.#lastWait, end: (error) => (error === null ? resolve() : reject(error)) };
    });
    this.#waits.set(wait, true);
    await limitWait(this.#log.connection.clock, timeoutMs, signal, reached, (code, why) => {
      const message = `${this.#subject} is at entry ${this.#place.index}, and the wait for entry ${index} has ended: ${why}.${this.#explainDoubt()}`;
      return new QuorateError(code, message, { outcome: "not-applied", detail: { index } });
    }).finally(() => this.#waits.delete(wait));
  }

  #listen(): FeederListener<Result> {
    return {
      started: () => {
        this.#startup.resolve();
        this.#releaseHeld();
      },
      isOwnCall: ({ tag }) => this.#calls.has(tag),
      applied: (entries, results) => {
        const isRejected = this.#versions !== null && this.#versions.lastOutcome() === this.#versions.codes.rejected;
        for (const [offset, { index, tag }] of entries.entries()) {
          const call = this.#calls.get(tag);
          if (call === undefined) continue;
          const computed = results[offset] as Result;
          const result = this.#mayBeInDoubt ? this.#vouchFor(computed, index, call.remaining) : computed;
          call.resolve(isRejected ? Promise.all([result, this.#awaitPublication()]).then(([each]) => each) : result);
          this.#calls.delete(tag);
        }
      },
      skipped: ({ index, tag }) => {
        const message = `An operator has skipped the call, which is entry ${index} of the log.`;
        this.#calls
          .get(tag)
          ?.reject(new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { index } }));
        this.#calls.delete(tag);
      },
      advanced: (places) => {
        for (const note of this.#barriers) note(places);
        for (const wait of this.#waits.keys()) {
          if (wait.index > this.#place.index) break;
          wait.end(null);
        }
      },
      outranSnapshot: (saved) => this.#appender().holdUntil(saved),
      failed: (error) => {
        const message = `${this.#subject} has halted: ${reasonOf(error)}`;
        this.#end(
          error instanceof QuorateError
            ? withOutcome(error, "not-applied")
            : new QuorateError("HALTED", message, { outcome: "not-applied", cause: error }),
        );
      },
      warn: this.#warn,
    };
  }

  #haltForChange(): QuorateError {
    const message = `${this.#subject} has entries that the log has lost, for example through a restore. Move its store aside, and start with an empty one. Or make it the state of all replicas, with seed and replace: true.`;
    const error = new QuorateError("LOG_CHANGED", message, {
      outcome: "not-applied",
      detail: { index: this.#place.index },
    });
    this.#end(error);
    return error;
  }

  #end(reason: QuorateError): void {
    if (this.ended.aborted) return;
    this.#stop.abort(reason);
    this.#startup.resolve();
    this.#releaseHeld();
    for (const wait of this.#waits.keys()) wait.end(reason);
    if (reason.code !== "CLOSED") this.#warn(`has stopped with ${reason.code}. ${reason.message}`);
  }
}
