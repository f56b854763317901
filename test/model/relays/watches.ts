/**
 * Judges the watches of the journal:
 * - A reader misses no event, and gets none again that a revision has confirmed.
 * - The revision of an event is true: the reader has had all events up to it.
 * - A replica sends only a window ahead of the reader, and a watch that has ended leaves no watcher behind.
 */
import assert from "node:assert/strict";
import type { Reply } from "@quorate/machine";
import { NET_LIMITS } from "@quorate/net";
import type { End, Packet, VirtualNode } from "../../cluster/virtual-cluster.ts";
import type { Caller } from "../harness/run.ts";
import { JOURNAL, pack, unpack, type Witness } from "./journal.ts";
import type { Scene } from "./scene.ts";

const CLIENT_WINDOW_BYTES = 1 << 20;
const RELAY_WINDOW_BYTES = 256 << 10;
/** Each hop may exceed its window by so many events. */
const EXTRA_EVENTS = 2;

interface Watch {
  readonly id: number;
  readonly caller: Caller;
  readonly newestOnly: boolean;
  readonly stop: AbortController;
  /** How long the reader takes for an event. */
  readerMs: number;
  /** The position of the next event. */
  next: number;
  confirmedRevision: number;
  consumedBytes: number;
  /** Until when the reader is busy with its last event. */
  busyUntilMs: number;
  /** The node that the client has asked last. */
  askedNode: End | null;
}

export class Watches {
  readonly #scene: Scene;
  readonly #watches = new Map<number, Watch>();
  /** The watchers that are open in the machines. */
  readonly #watchers = new Set<{ readonly watch: Watch; readonly process: VirtualNode["process"] }>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  /** @param leavesAfter - the reader leaves its loop after so many events. */
  async start(caller: Caller, readerMs: number, newestOnly: boolean, leavesAfter: number): Promise<void> {
    const { run, patience, entries } = this.#scene;
    const id = this.#scene.nextId();
    const progress = { next: 0, confirmedRevision: 0, consumedBytes: 0, busyUntilMs: 0, askedNode: null };
    const watch: Watch = { id, caller, newestOnly, readerMs, stop: new AbortController(), ...progress };
    this.#watches.set(id, watch);
    const isBusy = () => run.world.nowMs <= watch.busyUntilMs || this.#scene.walled.has(caller);
    const keepsUp = () => this.#isStopped(watch) || watch.next >= entries.length || isBusy();
    patience.keep(caller.client, `watch ${id} keeps up`, keepsUp, this.#scene.extraMsOf(caller));
    const options = { signal: watch.stop.signal, newestOnly };
    let count = 0;
    try {
      for await (const event of caller.client.client.watch(JOURNAL, (after) => pack([id, after]), options)) {
        this.#judgeEvent(watch, event);
        if (++count === leavesAfter) break;
        if (watch.readerMs > 0) await caller.sleep(watch.readerMs);
      }
      assert.ok(count === leavesAfter || caller.isClosed, `watch ${id} ends by itself`);
    } catch (error) {
      if (!{ ABORTED: watch.stop.signal.aborted, CLOSED: caller.isClosed }[error.code]) throw error;
    }
    watch.stop.abort();
  }

  stop(choice: number): void {
    const open = [...this.#watches.values()].filter((watch) => !this.#isStopped(watch));
    open[choice % open.length]?.stop.abort();
  }

  /** Sees each frame that a client sends. */
  observe({ to, frame }: Exclude<Packet, { kind: "peer" }>): void {
    if (frame.kind === "watch" && frame.machine === JOURNAL)
      this.#watches.get(unpack(frame.request)[0])!.askedNode = to;
  }

  watching(node: VirtualNode, id: number): ReturnType<Witness["watching"]> {
    const { run, limits, entries } = this.#scene;
    const watch = this.#watches.get(id)!;
    const watcher = { watch, process: node.process };
    this.#watchers.add(watcher);
    if (node !== watch.askedNode) run.hit("a watch is relayed");
    // The client may have asked another node since this request, so any opening may be a relayed one.
    const relayBytes = run.cluster.nodes.length === 1 ? 0 : (limits["relays.windowBytes"] ?? RELAY_WINDOW_BYTES);
    const windowBytes = (limits["client.watchWindowBytes"] ?? CLIENT_WINDOW_BYTES) + relayBytes;
    const consumedBefore = watch.consumedBytes;
    let pulledBytes = 0;
    const pulled = (bytes: number): void => {
      pulledBytes += bytes;
      const aheadBytes = pulledBytes - (watch.consumedBytes - consumedBefore);
      const allowedBytes = windowBytes + 2 * EXTRA_EVENTS * Math.max(...entries.map((entry) => entry[2]));
      if (watch.newestOnly) return;
      if (aheadBytes > windowBytes) run.hit("the window of a watch is full");
      this.#scene.check(aheadBytes <= allowedBytes, () => `watch ${id} is sent ${aheadBytes} bytes in advance`);
    };
    return { pulled, closed: () => void this.#watchers.delete(watcher) };
  }

  /** Lets all readers catch up, and then stops them. */
  async end(): Promise<void> {
    const { run, patience, entries, walled } = this.#scene;
    const all = [...this.#watches.values()];
    for (const watch of all) watch.readerMs = 0;
    const extraMs = Math.max(0, ...all.map(({ caller }) => this.#scene.extraMsOf(caller))) + 3_000;
    const hasAll = (watch: Watch) => this.#isStopped(watch) || watch.next === entries.length;
    await patience.until("all watches catch up", () => all.every(hasAll), extraMs);
    for (const watch of all) watch.stop.abort();
    // A node notices only much later that a client or a relay can no longer reach it.
    const isGone = ({ watch, process }) => !process.isAlive || walled.has(watch.caller);
    const closeMs = extraMs + (run.small!.mayHaveLostRelays ? NET_LIMITS.clientSilenceMs : 0);
    await patience.until("the nodes close all watchers", () => [...this.#watchers].every(isGone), closeMs);
  }

  #isStopped({ stop, caller }: Watch): boolean {
    return stop.signal.aborted || caller.isClosed || !caller.client.process.isAlive;
  }

  #judgeEvent(watch: Watch, { bytes, revision }: Reply): void {
    const scene = this.#scene;
    const [position] = unpack(bytes);
    const [, eventRevision, eventBytes] = scene.entries[position]!;
    const what = `watch ${watch.id} gets event ${position} at revision ${revision}`;
    assert.deepEqual(new Uint8Array(bytes), pack([position], eventBytes));
    assert.ok(watch.newestOnly || position <= watch.next, `${what}, but lacks event ${watch.next}`);
    assert.ok(eventRevision > watch.confirmedRevision, `${what} again, after revision ${watch.confirmedRevision}`);
    assert.ok(revision >= watch.confirmedRevision, `${what}, after revision ${watch.confirmedRevision}`);
    assert.ok(scene.countAt(revision) <= position + 1, `${what}, which has further events`);
    watch.next = position + 1;
    watch.confirmedRevision = revision;
    watch.consumedBytes += bytes.length;
    watch.busyUntilMs = scene.run.world.nowMs + watch.readerMs + 1;
    scene.noteSeen(watch.caller, Math.max(revision, eventRevision));
  }
}
