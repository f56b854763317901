/** Sockets whose far ends a test plays message by message, and a client port over them. */
import { type ClientPortOptions, createClientPort, type SocketEvents } from "@quorate/net";
import { decodeServerFrames, encodeClientFrames, encodeClientHello } from "@quorate/net/codec";
import { TestClock } from "../test-clock.ts";
import { FakeReplica } from "./sockets.ts";

export const GARBAGE = Uint8Array.of(0xff);
export const ignore = (): undefined => undefined;

export class ScriptedSocket {
  readonly sent: Uint8Array[] = [];
  /** The close codes in the order of the calls; `terminated` stands for `terminate`. */
  readonly ends: (number | "terminated")[] = [];
  reason = "";
  queuedBytes = 0;
  pings = 0;
  url = "";
  events!: SocketEvents;

  readonly make = (events: SocketEvents): this => {
    this.events = events;
    return this;
  };

  send(message: Uint8Array): void {
    this.sent.push(message);
  }

  ping(): void {
    this.pings += 1;
  }

  close(code: number, reason: string): void {
    this.ends.push(code);
    this.reason = reason;
  }

  terminate(): void {
    this.ends.push("terminated");
  }

  receive(bytes: Uint8Array): this {
    this.events.alive();
    this.events.message(bytes);
    return this;
  }

  end(end = {}): void {
    this.events.closed({ code: 1006, reason: "", refused: false, ...end });
  }
}

/** Returns an `OpenSocket` that adds each socket to `sockets`. */
export function openInto(sockets: ScriptedSocket[]) {
  return (url: string, events: SocketEvents): ScriptedSocket => {
    sockets.push(Object.assign(new ScriptedSocket().make(events), { url }));
    return sockets.at(-1)!;
  };
}

/** Returns handlers that note the name of each event but `alive` in `log`, and the end in `log.end`. */
export function eventsInto(log: string[] & { end?: object }): SocketEvents {
  return {
    opened: () => log.push("opened"),
    message: () => log.push("message"),
    alive: ignore,
    drained: () => log.push("drained"),
    closed: (end) => (log.push("closed"), Object.defineProperty(log, "end", { value: end })),
  };
}

const bytes = new Uint8Array(0);
const DEFAULT_FIELDS = {
  call: { session: 4, number: 1, releasedTo: 0, machine: "kv", command: bytes },
  read: { level: "stale", minRevision: 0, machine: "kv", query: bytes },
  watch: { minRevision: 0, windowBytes: 1000, machine: "kv", request: bytes },
  snapshot: { slot: 0, position: 0, minRevision: 0 },
  activate: { force: true },
  members: { action: "add", node: 4, force: false },
  "node-request": { topic: "load", content: bytes },
};

/** Returns a valid frame of a client. */
export function frameOf(kind: string, id: number, fields = {}) {
  return { kind, id, group: 1, passOn: false, ...DEFAULT_FIELDS[kind], ...fields };
}

/** The far end of a client's connection. */
export class ScriptedClient extends ScriptedSocket {
  #taken = 0;

  hello(cluster = "", credential = ""): this {
    this.receive(encodeClientHello({ cluster, credential }));
    return this;
  }

  say(...frames): this {
    return this.receive(encodeClientFrames(frames));
  }

  /** Returns the frames that have arrived since the last call. The hello is none. */
  take() {
    const messages = this.sent.slice(this.#taken);
    this.#taken = this.sent.length;
    return messages.flatMap((message) => decodeServerFrames(message));
  }

  /** As `take`, in short: the id and the kind of each frame, or the code of an error. */
  takeShort(): string[] {
    return this.take().map(({ id, kind, code }) => (id === undefined ? kind : `${id} ${code ?? kind}`));
  }
}

/** A replica that starts watches at once, and notes them in `watchers`. */
export class PromptReplica extends FakeReplica {
  readonly watchers = [];

  override watch(_minRevision, _machine, _request, wake, done): void {
    if (this.watchError !== null) return done(this.watchError);
    const watcher = { events: [], isClosed: false, wake };
    this.watchers.push(watcher);
    done(null, { pull: () => watcher.events.splice(0, 1), close: () => (watcher.isClosed = true) });
  }
}

/** The port of node 1, which has a replica of group 1 only, unless `options` say otherwise. */
export function scriptedPort(options: Partial<ClientPortOptions> = {}) {
  const clock = options.clock ?? new TestClock();
  const replica = new PromptReplica();
  const defaults = { cluster: "c", node: 1, endpoints: new Map(), replica: (group) => (group === 1 ? replica : null) };
  const port = createClientPort({ ...defaults, clock, ...options });
  const accept = (address?: string): ScriptedClient => {
    const client = new ScriptedClient();
    port.accept(client.make, address);
    return client;
  };
  const connect = (address?: string): ScriptedClient => {
    const client = accept(address).hello();
    client.take();
    return client;
  };
  return { clock, replica, port, accept, connect };
}
