import type { QuorateError } from "@quorate/base";
import {
  type Composite,
  KEY_RESERVED,
  Later,
  ROWS_MISSING,
  type Take,
  type Wake,
  type Watcher,
} from "@quorate/machine";
import type { Done } from "../../disk/disk.ts";
import { cannotCatchUp, closed, overloaded, tooStale } from "../../errors.ts";
import type { LogLimits } from "../../limits.ts";
import type { Reading } from "../../store/reading.ts";
import type { CallbackQueue } from "../context/callback-queue.ts";
import { PacedWakes } from "./paced-wakes.ts";
import { queryError } from "./reads.ts";
import type { GroupStore } from "../../store/group-store.ts";

/**
 * A replica serves no watches once it has requested the same chosen entry for this many
 * milliseconds. Shorter delays are usual under load, and must not move all watches to the leader.
 */
const MISSING_ENTRY_MS_MAX = 2_000;

/** Every node watches this machine all the time, and is in no hurry. */
const BACKGROUND_MACHINE = "quorate.catalog";

interface PendingWatch {
  readonly minRevision: number;
  readonly machine: string;
  readonly request: Uint8Array;
  readonly wake: () => void;
  readonly done: Done<Watcher<Uint8Array>>;
  readonly arrivedMs: number;
  /** The revision at which the watch was first tried (see `Composite.watch`); null until then. */
  waitsUpTo: number | null;
}

/**
 * A watcher for a client. It is open until its owner closes it, a snapshot replaces the state, or
 * the replica stops or cannot catch up.
 */
class LiveWatch implements Watcher<Uint8Array> {
  readonly #watches: Watches;
  readonly #machine: string;
  readonly wake: () => void;
  /** The watcher of the state machine; null once it is closed. */
  machineWatcher: Watcher<Uint8Array> | null = null;
  /** Whether the watcher's owner must be notified of new events at the end of the turn. */
  hasNewEvents = false;
  /** Holds the blocks that the next pull needs. */
  reading: Reading | null = null;
  /** See `ServedWatcher.revision`. It is 0 while the events lag behind the state. */
  revision: number | undefined;
  /** The events of a pull that has thrown a `Later`, once they are known. */
  #late: "awaited" | Take<readonly Uint8Array[]> | null = null;

  constructor(watches: Watches, machine: string, wake: () => void) {
    this.#watches = watches;
    this.#machine = machine;
    this.wake = wake;
  }

  /**
   * Returns the next events.
   *
   * @throws QuorateError `CLOSED` once the replica has closed this watcher. Then open a new watcher
   * that starts after the last revision seen.
   */
  pull(bytesMax: number): readonly Uint8Array[] {
    if (this.machineWatcher === null) throw closed("the watcher", "not-applied", null);
    const late = this.#late;
    if (late === "awaited") return [];
    this.#late = null;
    this.revision = late === null ? undefined : 0;
    try {
      if (late === null) this.#watches.requireReadable(this.#machine);
      return late?.() ?? this.#watches.pull(this, this.machineWatcher, bytesMax);
    } catch (thrown) {
      if (thrown instanceof Later) this.#await(thrown as Later<readonly Uint8Array[]>);
      else if (thrown !== ROWS_MISSING) throw queryError(this.#machine, thrown);
      return [];
    }
  }

  #await(later: Later<readonly Uint8Array[]>): void {
    [this.#late, this.revision] = ["awaited", 0];
    later.onEnd = (take) => {
      this.#late = take;
      if (this.machineWatcher !== null) this.#watches.notify(this);
    };
  }

  close(): void {
    this.#watches.removeWatch(this);
    this.machineWatcher?.close();
    this.machineWatcher = null;
  }
}

/**
 * The watchers of one replica.
 *
 * A state machine may signal new events in the middle of a step. The owner of the watcher is
 * notified once, at the end of the turn. The owner then pulls events from the state machine
 * whenever its socket can send more, so no events are queued here.
 */
export class Watches {
  /** See `ReplayCheck.beforeRead`. Set once, after the parts of the replica are made. */
  beforeRead: ((machine: string) => QuorateError | null) | null = null;
  readonly #group: number;
  readonly #limits: LogLimits;
  readonly #callbacks: CallbackQueue;
  readonly #store: GroupStore | null;
  readonly #liveWatches = new Set<LiveWatch>();
  readonly #urgentWatches = new Set<LiveWatch>();
  readonly #unhurried = new PacedWakes<LiveWatch>();
  #pending: PendingWatch[] = [];
  #watchesWithNewEvents: LiveWatch[] = [];
  /** The chosen slot that this replica last requested from a peer, and when it first did so. */
  #missingSlot = 0;
  #missingSinceMs = 0;
  /** Whether the requests for `#missingSlot` have lasted for `MISSING_ENTRY_MS_MAX`. */
  #isOverdue = false;

  constructor(group: number, limits: LogLimits, callbacks: CallbackQueue, store: GroupStore | null = null) {
    this.#store = store;
    this.#group = group;
    this.#limits = limits;
    this.#callbacks = callbacks;
  }

  get count(): number {
    return this.#liveWatches.size;
  }

  /** Whether somebody waits for this replica to apply entries. */
  get isAwaited(): boolean {
    return this.#urgentWatches.size > 0 || this.hasPending;
  }

  /** When `endTurn` next notifies watches that can wait. */
  get dueMs(): number {
    return this.#unhurried.dueMs;
  }

  /** Whether a watcher waits for its revision, or for the end of a transaction. */
  get hasPending(): boolean {
    return this.#pending.length > 0;
  }

  add(
    minRevision: number,
    machine: string,
    request: Uint8Array,
    wake: () => void,
    nowMs: number,
    done: Done<Watcher<Uint8Array>>,
  ): void {
    const { watchersMax } = this.#limits;
    if (this.#liveWatches.size + this.#pending.length >= watchersMax) {
      return this.#callbacks.refuse(done, overloaded(this.#group, "watchersMax", watchersMax, null));
    }
    this.#pending.push({ minRevision, machine, request, wake, done, arrivedMs: nowMs, waitsUpTo: null });
  }

  /**
   * Must be called each time that the engine requests the chosen entries from `slot` on. The engine
   * repeats its request as long as it lacks them, so this class needs no timer.
   */
  noteMissingSlot(slot: number, nowMs: number): void {
    if (slot !== this.#missingSlot) this.#missingSinceMs = nowMs;
    this.#missingSlot = slot;
    this.#isOverdue = nowMs - this.#missingSinceMs >= MISSING_ENTRY_MS_MAX;
  }

  /**
   * Opens the pending watchers whose `minRevision` this replica has reached, and notifies the
   * owners of watchers with new events. Call after the turn has applied its entries.
   *
   * If this replica cannot catch up, for example because its disk is full, its watchers get no more
   * events. This method then closes and refuses all of them, so that another node serves them.
   */
  endTurn(composite: Composite, appliedTo: number, nowMs: number): void {
    if (this.#isOverdue && appliedTo < this.#missingSlot) {
      if (this.hasPending) this.refuseAll(cannotCatchUp(this.#group, this.#missingSlot));
      return this.closeAll();
    }
    if (this.#pending.length > 0) this.#openReady(composite, nowMs);
    this.#unhurried.take(nowMs, this.#noteEvents);
    if (this.#watchesWithNewEvents.length === 0) return;
    const woken = this.#watchesWithNewEvents;
    this.#watchesWithNewEvents = [];
    for (const watch of woken) {
      watch.hasNewEvents = false;
      this.#callbacks.add(watch.wake, null, undefined);
    }
  }

  /**
   * Closes all watchers, since the state was replaced, or the replica stops or cannot catch up.
   * Notifies their owners, whose next `pull` throws `CLOSED`.
   */
  closeAll(): void {
    for (const watch of [...this.#liveWatches]) {
      watch.close();
      this.#callbacks.add(watch.wake, null, undefined);
    }
    this.#watchesWithNewEvents = [];
  }

  /** Refuses the watchers that are not open yet. */
  refuseAll(error: QuorateError): void {
    const pending = this.#pending;
    this.#pending = [];
    for (const each of pending) this.#callbacks.refuse(each.done, error);
  }

  /** If the pull misses a block, the owner of the watch is notified when it has arrived. */
  pull(watch: LiveWatch, watcher: Watcher<Uint8Array>, bytesMax: number): readonly Uint8Array[] {
    const store = this.#store;
    if (store?.isCold !== true) return watcher.pull(bytesMax);
    const reading = (watch.reading ??= store.createReading(() => this.#callbacks.add(watch.wake, null, undefined)));
    try {
      return reading.isWaiting ? [] : store.attempt(reading, () => watcher.pull(bytesMax));
    } finally {
      if (!reading.isWaiting) watch.reading = null;
    }
  }

  requireReadable(machine: string): void {
    const refusal = this.beforeRead?.(machine);
    if (refusal) throw refusal;
  }

  notify(watch: LiveWatch): void {
    this.#callbacks.add(watch.wake, null, undefined);
  }

  removeWatch(watch: LiveWatch): void {
    this.#liveWatches.delete(watch);
    this.#urgentWatches.delete(watch);
    this.#unhurried.delete(watch);
  }

  readonly #noteEvents = (watch: LiveWatch): void => {
    if (watch.hasNewEvents || watch.machineWatcher === null) return;
    watch.hasNewEvents = true;
    this.#watchesWithNewEvents.push(watch);
  };

  #openReady(composite: Composite, nowMs: number): void {
    const stillPending: PendingWatch[] = [];
    for (const pending of this.#pending) {
      const isReached = pending.minRevision <= composite.revision;
      if (isReached && this.#open(composite, pending) === "answered") continue;
      const { readWaitMs, staleWaitMs } = this.#limits;
      if (nowMs - pending.arrivedMs < (isReached ? readWaitMs : staleWaitMs)) stillPending.push(pending);
      else if (isReached) this.#callbacks.refuse(pending.done, KEY_RESERVED);
      else this.#callbacks.refuse(pending.done, tooStale(this.#group, composite.revision, pending.minRevision));
    }
    this.#pending = stillPending;
  }

  #open(composite: Composite, pending: PendingWatch): "answered" | "reserved" {
    const watch = new LiveWatch(this, pending.machine, pending.wake);
    const wake: Wake = () => this.#noteEvents(watch);
    wake.later = () => this.#unhurried.add(watch);
    pending.waitsUpTo ??= composite.revision;
    try {
      this.requireReadable(pending.machine);
      watch.machineWatcher = composite.watch(pending.machine, pending.request, wake, pending.waitsUpTo);
    } catch (thrown) {
      if (thrown === KEY_RESERVED) return "reserved";
      this.#callbacks.refuse(pending.done, queryError(pending.machine, thrown));
      return "answered";
    }
    this.#liveWatches.add(watch);
    if (pending.machine !== BACKGROUND_MACHINE) this.#urgentWatches.add(watch);
    this.#callbacks.add(pending.done, null, watch);
    return "answered";
  }
}
