import assert from "node:assert/strict";
import { test } from "node:test";
import { DIRECT_ROUTE, type ServerFrame } from "@quorate/client";
import type { Done } from "@quorate/log";
import type { Watcher } from "@quorate/machine";
import { type ClientPort, createClientPort, type NetLimits, type SocketEvents } from "@quorate/net";
import { decodeServerFrames, encodeClientFrames, encodeClientHello } from "@quorate/net/codec";
import { TestClock } from "../../test-clock.ts";
import { FakeReplica } from "../sockets.ts";

const EVENT_BYTES = 1000;

/** A client port whose watches all follow one key with a large value. */
class LargeKey extends FakeReplica {
  readonly clock = new TestClock();
  readonly port: ClientPort;
  /** Size of the events that were pulled, but not passed to a socket yet. */
  unsentBytes = 0;
  unsentBytesMax = 0;
  /** The time that a pull takes. */
  pullMs = 0;
  readonly #changes: (() => void)[] = [];

  constructor(limits: Partial<NetLimits>) {
    super();
    const options = { cluster: "c", node: 1, endpoints: new Map(), clock: this.clock, limits };
    this.port = createClientPort({ ...options, replica: () => this });
  }

  override watch(_min: number, _name: string, _request: Uint8Array, wake: () => void, done: Done<Watcher<Uint8Array>>) {
    let events = 0;
    this.#changes.push(() => {
      events += 1;
      wake();
    });
    const pull = (): Uint8Array[] => {
      if (events === 0) return [];
      events -= 1;
      this.clock.freeze(this.pullMs);
      this.unsentBytes += EVENT_BYTES;
      this.unsentBytesMax = Math.max(this.unsentBytesMax, this.unsentBytes);
      return [new Uint8Array(EVENT_BYTES)];
    };
    this.clock.endOfTurn(() => done(null, { pull, close: () => undefined }));
  }

  /** Changes the key. Only the watches at these positions notice it; by default, all do. */
  change(positions: readonly number[] = [...this.#changes.keys()]): void {
    for (const position of positions) this.#changes[position]!();
  }
}

/** A client with watches whose ids are 1, 2, and so on. */
class Client {
  /** The ids of the watches, in the order in which their events arrived. */
  readonly received: number[] = [];
  /** Whether the client reads what it gets. If not, all messages stay in the send queue. */
  reads = true;
  #queuedBytes = 0;
  #events: SocketEvents | null = null;

  constructor(key: LargeKey, watches: number) {
    const ignore = (): void => undefined;
    const send = (message: Uint8Array): void => {
      if (!this.reads) this.#queuedBytes += message.length;
      // The first message of a node has another format.
      const frames: readonly ServerFrame[] = message.length < EVENT_BYTES ? [] : decodeServerFrames(message);
      for (const frame of frames) {
        if (frame.kind !== "event") continue;
        key.unsentBytes -= EVENT_BYTES;
        this.received.push(frame.id);
      }
    };
    const queuedBytes = (): number => this.#queuedBytes;
    key.port.accept((events) => {
      this.#events = events;
      return {
        send,
        ping: ignore,
        close: ignore,
        terminate: ignore,
        get queuedBytes() {
          return queuedBytes();
        },
      };
    });
    const watch = { kind: "watch", ...DIRECT_ROUTE, minRevision: 0, windowBytes: 1e6, machine: "kv" } as const;
    const request = new Uint8Array(0);
    this.#events!.message(encodeClientHello({ cluster: "c", credential: "" }));
    this.#events!.message(
      encodeClientFrames(Array.from({ length: watches }, (_none, index) => ({ ...watch, id: index + 1, request }))),
    );
  }

  /** Reads all messages in the send queue. */
  read(): void {
    this.#queuedBytes = 0;
    this.#events!.drained();
  }
}

test("the watches of a connection pull no more events than the send queue may hold, and all get theirs", async () => {
  const key = new LargeKey({ watchHighWaterBytes: 3 * EVENT_BYTES });
  const client = new Client(key, 100);
  await key.clock.settle();
  key.change();
  await key.clock.settle();
  assert.equal(new Set(client.received).size, 100, "the socket never had to report that it is drained");
  assert.equal(key.unsentBytesMax, 3 * EVENT_BYTES);
});

test("while a client does not read, its watches wait, and then they continue in turn", async () => {
  const key = new LargeKey({ watchHighWaterBytes: 2 * EVENT_BYTES });
  const client = new Client(key, 4);
  await key.clock.settle();
  client.reads = false;
  key.change();
  await key.clock.settle();
  assert.deepEqual(client.received, [1, 2]);
  // The first two watches have new events again, but the others have waited for longer.
  key.change([0, 1]);
  await key.clock.settle();
  assert.deepEqual(client.received, [1, 2]);
  client.read();
  await key.clock.settle();
  assert.deepEqual(client.received, [1, 2, 3, 4]);
  client.read();
  await key.clock.settle();
  assert.deepEqual(client.received, [1, 2, 3, 4, 1, 2]);
});

test("the watches of all clients together pull a limited number of bytes in one turn", async () => {
  const key = new LargeKey({ watchBytesPerTurn: 3 * EVENT_BYTES });
  const clients = Array.from({ length: 50 }, () => new Client(key, 1));
  await key.clock.settle();
  key.change();
  await key.clock.settle();
  assert.ok(clients.every(({ received }) => received.length === 1));
  assert.equal(key.unsentBytesMax, 3 * EVENT_BYTES);
});

test("slow pulls end a turn, also within one client, and the port names that client", async () => {
  const key = new LargeKey({});
  key.pullMs = 2;
  const [greedy, polite] = [new Client(key, 100), new Client(key, 1)];
  await key.clock.settle();
  key.change();
  await key.clock.until(() => polite.received.length > 0);
  assert.ok(greedy.received.length < 10, `${greedy.received.length} pulls came first`);
  await key.clock.until(() => greedy.received.length === 100);
  assert.equal(key.unsentBytesMax, 3 * EVENT_BYTES);
  assert.ok(key.port.findWatchBacklog!().busiest[0]!.share > 0.9);
});
