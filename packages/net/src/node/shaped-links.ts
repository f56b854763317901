import type { OpenSocket, Socket, SocketEnd, SocketEvents } from "../socket.ts";

/** The network between this process and one address, as `quorate up` and benchmarks imitate it. */
export interface LinkShape {
  readonly rttMs: number;
  /** Nothing passes, and nobody is told. What was sent arrives after the cut, unless the connection ends first. */
  readonly isCut: boolean;
}

/** The shape of each link, by `host:port`. */
export type LinkShapes = Readonly<Record<string, LinkShape>>;

const BROKEN: SocketEnd = { code: 1006, reason: "", refused: false };

let shapes: ReadonlyMap<string, LinkShape> = new Map();
/** The lines that wait for the end of a cut. */
const blocked = new Set<DelayLine>();

/**
 * Delays or cuts the connections that this process opens to these addresses, in both directions. An
 * address must be named before it is dialled; later calls change its open connections, too.
 */
export function shapeLinks(newShapes: LinkShapes): void {
  shapes = new Map(Object.entries(newShapes));
  for (const line of [...blocked]) line.deliver();
}

/** Returns an `open` that obeys {@link shapeLinks}. Connections to other addresses cost nothing more. */
export function withShapes(open: OpenSocket): OpenSocket {
  return (url, events) => {
    const address = url.split("/")[2] ?? "";
    if (!shapes.has(address)) return open(url, events);
    return new ShapedSocket(address, events, (delayedEvents) => open(url, delayedEvents));
  };
}

/** One direction of a connection. Runs actions in their order, each after half a round trip. */
class DelayLine {
  readonly #address: string;
  #waiting: { readonly dueMs: number; readonly action: () => void }[] = [];
  #timer: NodeJS.Timeout | undefined;
  #isEnded = false;

  constructor(address: string) {
    this.#address = address;
  }

  add(action: () => void): void {
    if (this.#isEnded) return;
    const delayMs = (shapes.get(this.#address)?.rttMs ?? 0) / 2;
    if (this.#waiting.push({ dueMs: performance.now() + delayMs, action }) === 1) this.#wait(delayMs);
  }

  deliver(): void {
    if (shapes.get(this.#address)?.isCut === true) return void blocked.add(this);
    blocked.delete(this);
    // Timers count whole milliseconds. Without this rounding, each delay would be too long.
    const nowMs = performance.now() + 0.5;
    while ((this.#waiting[0]?.dueMs ?? Infinity) <= nowMs) this.#waiting.shift()!.action();
    if (this.#waiting.length > 0) this.#wait(this.#waiting[0]!.dueMs - performance.now());
  }

  end(): void {
    this.#isEnded = true;
    this.#waiting = [];
    clearTimeout(this.#timer);
    blocked.delete(this);
  }

  #wait(ms: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.deliver(), Math.max(1, Math.round(ms)));
  }
}

class ShapedSocket implements Socket {
  readonly #address: string;
  readonly #events: SocketEvents;
  readonly #outgoing: DelayLine;
  readonly #incoming: DelayLine;
  /** Null until the attempt to connect has crossed the link. */
  #socket: Socket | null = null;
  #isEnded = false;

  constructor(address: string, events: SocketEvents, open: (events: SocketEvents) => Socket) {
    const incoming = new DelayLine(address);
    this.#address = address;
    this.#events = events;
    this.#incoming = incoming;
    this.#outgoing = new DelayLine(address);
    this.#outgoing.add(() => {
      this.#socket = open({
        opened: () => incoming.add(() => events.opened()),
        message(bytes) {
          const copy = Buffer.from(bytes);
          incoming.add(() => events.message(copy));
        },
        alive: () => incoming.add(() => events.alive()),
        receiving: () => incoming.add(() => events.receiving?.()),
        drained: () => {
          if (!this.#isEnded) events.drained();
        },
        closed: (end) => incoming.add(() => this.#end(end)),
      });
    });
  }

  get queuedBytes(): number {
    return this.#socket?.queuedBytes ?? 0;
  }

  send(message: Uint8Array): void {
    this.#outgoing.add(() => this.#socket!.send(message));
  }

  ping(): void {
    this.#outgoing.add(() => this.#socket!.ping());
  }

  close(code: number, reason: string): void {
    if (shapes.get(this.#address)?.isCut === true) this.terminate();
    else this.#outgoing.add(() => this.#socket!.close(code, reason));
  }

  terminate(): void {
    this.#socket?.terminate();
    this.#end(BROKEN);
  }

  #end(end: SocketEnd): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#outgoing.end();
    this.#incoming.end();
    setImmediate(() => this.#events.closed(end));
  }
}
