/** The watches of a run. Each reports its sightings, and must end up with the last state of its rooms. */
import assert from "node:assert/strict";
import type { Caller, Run } from "../harness/run.ts";
import { splitAddress } from "./code.ts";
import type { Past } from "./past.ts";
import { hasState, isLarge, isStored, type Sightings } from "./sightings.ts";

interface Watcher {
  readonly caller: Caller;
  /** It leaves its loop after the next event. */
  isLeaving: boolean;
  readonly aborting: AbortController;
  /** Whether it has the last states, and their format passes `isLatest`. */
  hasCaughtUp(past: Past, isLatest: (state) => boolean): boolean;
}

/** What a watch of all rooms has gathered. Another one may resume it. */
interface Copy {
  readonly name: string;
  readonly prefix: string;
  /** The addresses of the rooms that it covers. */
  readonly rooms: readonly string[];
  readonly states: Map<string, unknown>;
  cursor?: string;
}

const UNREADABLE = Symbol("unreadable");
const lookOf = (state) => (state === UNREADABLE ? isLarge : hasState(state));

export class Watchers {
  readonly #run: Run;
  readonly #sightings: Sightings;
  readonly #running = new Set<Watcher>();
  /** The copies whose watch has stopped, oldest first. */
  readonly stopped: Copy[] = [];

  constructor(run: Run, sightings: Sightings) {
    this.#run = run;
    this.#sightings = sightings;
  }

  watch(caller: Caller, room: string, open: (signal) => AsyncIterable<unknown>, readerMs: number): void {
    let last;
    const hasCaughtUp = (past, isLatest) => last && isLatest(last) && hasState(last)(past.stepsOf(room).at(-1));
    this.#start(caller, hasCaughtUp, async (watcher) => {
      const note = (level, look, began = this.#sightings.begin()) =>
        this.#sightings.add(room, { began, reader: watcher, level, what: "watch" }, look);
      const began = this.#sightings.begin();
      let isFirst = true;
      try {
        for await (last of open(watcher.aborting.signal)) {
          if (isFirst) note("linearizable", hasState(last), began);
          else note("session", hasState(last));
          isFirst = false;
          if (watcher.isLeaving) return;
          if (readerMs > 0) await caller.sleep(readerMs);
        }
        assert.fail("a watch has ended by itself");
      } catch (error) {
        if (error.code !== "TOO_LARGE") throw error;
        this.#run.hit("a watched room is too large to be sent");
        note("stale", isLarge);
      }
    });
  }

  watchAll(caller: Caller, copy: Copy, client, readerMs: number): void {
    const { name, prefix, rooms, states, cursor } = copy;
    let isSynced = false;
    const hasCaughtUp = (past, isLatest) =>
      isSynced &&
      rooms.every((room) => lookOf(states.get(room))(past.stepsOf(room).at(-1))) &&
      [...states.values()].every((state) => state === UNREADABLE || isLatest(state));
    this.#start(caller, hasCaughtUp, async (watcher) => {
      const options = { prefix, signal: watcher.aborting.signal, ...(cursor && { cursor }) };
      const watch = this.#run.cover("RoomsWatch", client.watchAll(options));
      const began = this.#sightings.begin();
      let wasSynced = false;
      try {
        for await (const event of watch) {
          if (event.kind === "synced" && !wasSynced) {
            wasSynced = true;
            for (const room of rooms)
              this.#sightings.add(room, { began, reader: watcher, what: "watchAll" }, lookOf(states.get(room)));
          }
          if (cursor) this.#run.hit("a watch of all rooms resumes by its cursor");
          if (event.kind === "synced") isSynced = true;
          else if (event.kind === "reset") {
            isSynced = false;
            if (states.size > 0) this.#run.hit("a watch of all rooms is reset");
            for (const room of rooms) if (event.includes(splitAddress(room)[1])) states.delete(room);
          } else this.#noteChange(copy, `${name}:${event.key}`, event);
          if (watcher.isLeaving) return;
          if (readerMs > 0) await caller.sleep(readerMs);
        }
        assert.fail("a watch has ended by itself");
      } finally {
        this.stopped.push({ ...copy, cursor: watch.cursor });
      }
    });
  }

  #noteChange({ rooms, states }: Copy, room: string, { kind, state = UNREADABLE }): void {
    assert.ok(rooms.includes(room), `watchAll reports ${room}`);
    if (kind !== "deleted" && state === UNREADABLE) this.#run.hit("a watched room is too large to be sent");
    if (kind === "deleted") states.delete(room);
    else states.set(room, state);
    const look = kind === "deleted" ? (step) => !isStored(step) : (step) => isStored(step) && lookOf(state)(step);
    this.#sightings.add(room, { began: 0, reader: states, level: "stale", what: `the event ${kind}` }, look);
  }

  #start(caller: Caller, hasCaughtUp: Watcher["hasCaughtUp"], read: (watcher: Watcher) => Promise<void>): void {
    const watcher = { caller, hasCaughtUp, isLeaving: false, aborting: new AbortController() };
    this.#running.add(watcher);
    const ended = read(watcher).catch((error) =>
      assert.ok(watcher.aborting.signal.aborted && error.code === "ABORTED", error),
    );
    this.#run.spawn(ended.finally(() => this.#running.delete(watcher)));
  }

  /** Stops the oldest watcher of the caller. */
  stop(caller: Caller, isGentle: boolean): void {
    const watcher = [...this.#running].find((each) => each.caller === caller);
    if (watcher === undefined) return;
    this.#running.delete(watcher);
    if (isGentle) watcher.isLeaving = true;
    else watcher.aborting.abort();
  }

  /** Waits until the watchers of the living callers have the last states. */
  async end(past: Past, isLatest: (state) => boolean): Promise<void> {
    const { world, callers } = this.#run;
    const isDone = (watcher: Watcher) => !callers.includes(watcher.caller) || watcher.hasCaughtUp(past, isLatest);
    await world.until(() => Promise.resolve([...this.#running].every(isDone)), 20_000);
  }
}
