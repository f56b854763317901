import { type Clock, QuorateError, type RequestId } from "@quorate/base";
import type { Done, SnapshotChunk } from "@quorate/log";
import { createNodeClock } from "@quorate/log/node";
import type { Reply, Watcher } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { listen, type Listener, type ListenOptions } from "@quorate/net/node";
import { WebSocket } from "ws";

/** Taken before a test mocks it. */
const setRealTimeout = setTimeout;

/**
 * Waits until `holds` returns true. It checks after each turn of the event loop at first, and then
 * each millisecond. It has no timeout of its own; the test's time limit applies.
 */
export async function until(holds: () => boolean): Promise<void> {
  for (let turns = 0; !holds(); turns++)
    await new Promise<void>((resolve) => (turns < 100 ? setImmediate(resolve) : setRealTimeout(resolve, 1)));
}

/** Listens on `port`. By default, the system chooses a free one. */
export function listening(options: Omit<ListenOptions, "host" | "port">, port = 0): Promise<Listener> {
  return new Promise((resolve, reject) => {
    listen({ host: "127.0.0.1", port, ...options }, (error, listener) => {
      if (error === null) resolve(listener);
      else reject(error);
    });
  });
}

export function closing(listener: Listener): Promise<void> {
  return new Promise((resolve) => listener.close(resolve));
}

/**
 * A WebSocket without protocol logic. It sends what the test says, and records what it receives.
 */
export interface RawSocket {
  readonly heard: Uint8Array[];
  end: { code: number; reason: string } | null;
  send(bytes: Uint8Array | string): void;
  close(): void;
}

export function rawSocket(
  url: string,
  protocol = "quorate.v1",
  headers: Record<string, string> = {},
  localAddress = "127.0.0.1",
): Promise<RawSocket> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url, [protocol], { headers, localAddress });
    const raw: RawSocket = {
      heard: [],
      end: null,
      send: (bytes) => socket.send(bytes),
      close: () => socket.close(),
    };
    socket.on("message", (data: Buffer) => raw.heard.push(new Uint8Array(data)));
    socket.on("close", (code, reason) => (raw.end = { code, reason: reason.toString() }));
    socket.on("open", () => resolve(raw));
    socket.on("error", reject);
  });
}

interface FakeWatch {
  readonly queue: Uint8Array[];
  wake(): void;
  closed: boolean;
  fail: QuorateError | null;
}

/** A replica that the test controls. Every request waits in `asked` until the test replies. */
export class FakeReplica implements ServedReplica {
  readonly asked: { readonly request: RequestId | null; readonly bytes: Uint8Array; readonly done: Done<Reply> }[] = [];
  readonly watches: FakeWatch[] = [];
  readonly snapshots: { slot: number; position: number; minRevision: number; done: Done<SnapshotChunk> }[] = [];
  /** If true, each request gets its own bytes as the reply, in a later turn. */
  echoes = false;
  revision = 0;
  pulls = 0;
  leader = 2;
  readonly #leaderListeners: ((leader: number) => void)[] = [];
  /** If set, new watches are refused with this error. */
  watchError: QuorateError | null = null;

  submit(request: RequestId, _releasedTo: number, _machine: string, command: Uint8Array, done: Done<Reply>): void {
    this.#take(request, command, done);
  }

  read(_level: string, _minRevision: number, _machine: string, query: Uint8Array, done: Done<Reply>): void {
    this.#take(null, query, done);
  }

  watch(
    _minRevision: number,
    _machine: string,
    _request: Uint8Array,
    wake: () => void,
    done: Done<Watcher<Uint8Array>>,
  ): void {
    const { watchError } = this;
    if (watchError !== null) return void setImmediate(() => done(watchError, undefined as never));
    const watch: FakeWatch = { queue: [], wake, closed: false, fail: null };
    this.watches.push(watch);
    const pull = (bytesMax: number): Uint8Array[] => {
      this.pulls += 1;
      if (watch.fail !== null) throw watch.fail;
      let bytes = 0;
      const pulled: Uint8Array[] = [];
      while (watch.queue.length > 0 && bytes < bytesMax) {
        bytes += watch.queue[0]!.length;
        pulled.push(watch.queue.shift()!);
      }
      return pulled;
    };
    const watcher = { pull, close: () => (watch.closed = true) };
    setImmediate(() => done(null, watcher));
  }

  snapshot(slot: number, position: number, minRevision: number, done: Done<SnapshotChunk>): void {
    this.snapshots.push({ slot, position, minRevision, done });
  }

  activate(force: boolean, done: Done): void {
    setImmediate(() =>
      done(force ? null : new QuorateError("NOT_ACTIVE", "node 3 is missing", { outcome: "not-applied" }), undefined),
    );
  }

  status(): { revision: number; leader: number; role: string } {
    return { revision: this.revision, leader: this.leader, role: "follower" };
  }

  followLeader(changed: (leader: number) => void): void {
    this.#leaderListeners.push(changed);
  }

  /** Lets another node lead, or none if `leader` is 0. */
  changeLeader(leader: number): void {
    this.leader = leader;
    for (const changed of this.#leaderListeners) changed(leader);
  }

  #take(request: RequestId | null, bytes: Uint8Array, done: Done<Reply>): void {
    this.asked.push({ request, bytes, done });
    if (this.echoes) setImmediate(() => done(null, { bytes, revision: 1, logTimeMs: 2 }));
  }
}

/** The production clock. */
export const clock: Clock = createNodeClock();
export { QuorateError };
