import type { Dial } from "@quorate/client";
import { dialOver, NET_LIMITS, type OpenSocket, type Socket } from "@quorate/net";
import { connectFrom, type ConnectOptions, type Quorate } from "@quorate/sdk";
import { Coverage } from "../facts/coverage.ts";
import { keyedSeed, Purpose } from "../facts/keyed-random.ts";
import { IgnoringObserver } from "../facts/observer.ts";
import { MachineClocks } from "../world/machine-clocks.ts";
import { SimulatedNetwork } from "../world/network.ts";
import { Process } from "../world/process.ts";
import { RollingHash } from "../world/rolling-hash.ts";
import { dialSimulated } from "../world/socket-pair.ts";
import { RunningTime, TimeLimitError } from "./running-time.ts";
import { type End, type Interception, type Packet, Traffic } from "./traffic.ts";
import type { VirtualNode } from "./virtual-node.ts";

const SOCKET_SIZES = { frameBytesMax: 64 * 1024 * 1024, bufferBytes: 1024 * 1024 };

export interface WorldOptions {
  /** Determines all delays and random numbers. The default is 1. */
  readonly seed?: number;
  /** The test fails if it still waits at this virtual time. The default is 5 minutes. */
  readonly limitMs?: number;
}

/** A client on a machine of its own. */
export interface VirtualClient extends Quorate, End {
  /** `end()` kills the client, `stop()` and `resume()` pause it, `clocks` are those of its machine. */
  readonly process: Process;
}

interface LinkOptions {
  readonly isOneWay?: boolean;
}

type Ends = End | readonly End[];

/** The time and the network that clusters and clients share. */
export class VirtualWorld {
  readonly seed: number;
  readonly time: RunningTime;
  readonly network: SimulatedNetwork;
  readonly traffic: Traffic = new Traffic();
  readonly hash: RollingHash = new RollingHash();
  readonly observer: IgnoringObserver = new IgnoringObserver();
  readonly coverage: Coverage = new Coverage();
  /** The nodes of all clusters, by endpoint. */
  readonly nodes: Map<string, VirtualNode> = new Map();
  readonly #clients: End[] = [];
  readonly #sockets = new Map<End, Socket[]>();
  #lastAddress = 0;

  constructor({ seed = 1, limitMs = 300_000 }: WorldOptions = {}) {
    this.seed = seed;
    this.time = new RunningTime(limitMs);
    this.network = new SimulatedNetwork(this.time, seed, this.hash, this.observer);
  }

  get nowMs(): number {
    return this.time.nowMs;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.after(ms, resolve));
  }

  /**
   * Resolves with the first truthy result of `condition`. It is checked after every step, so the caller can inject a
   * fault before the next one. An async condition is checked every 20 ms.
   */
  async until<T>(condition: () => T | Promise<T>, timeoutMs = 60_000): Promise<NonNullable<Exclude<T, false>>> {
    const endMs = this.nowMs + timeoutMs;
    const first = condition();
    let result: T = first instanceof Promise ? await first : first;
    if (first instanceof Promise) {
      while (!result && this.nowMs < endMs) result = await this.sleep(20).then(condition);
    } else if (!result) {
      this.time.at(endMs, () => undefined);
      await new Promise<void>((resolve) =>
        this.time.afterEachStep(() => {
          result = condition() as T;
          if (result || this.nowMs >= endMs) resolve();
          return Boolean(result) || this.nowMs >= endMs;
        }),
      );
    }
    if (!result) throw new TimeLimitError(`not true within ${timeoutMs} virtual ms: ${String(condition)}`);
    return result as NonNullable<Exclude<T, false>>;
  }

  /** Stops virtual time while `work` waits for something real, such as a file. */
  async frozen<T>(work: () => Promise<T>): Promise<T> {
    const resume = this.time.freeze();
    try {
      return await work();
    } finally {
      resume();
    }
  }

  /** Cuts the links between two sets of machines until the returned function is called. */
  cut(one: Ends, other: Ends, { isOneWay = false }: LinkOptions = {}): () => void {
    return changeLinks(one, other, isOneWay, (from, to) => this.network.cut(from, to));
  }

  /** Cuts machines off from all other nodes and clients that exist now. */
  isolate(ends: Ends): () => void {
    const inside = [ends].flat();
    const others = [...this.nodes.values(), ...this.#clients].filter((end) => !inside.includes(end));
    return this.cut(inside, others);
  }

  /** Adds `ms` to each direction of the links between two sets of machines. A link takes 0.1 to 1 ms by itself. */
  delay(one: Ends, other: Ends, ms: number, { isOneWay = false }: LinkOptions = {}): () => void {
    return changeLinks(one, other, isOneWay, (from, to) => this.network.addLatency(from, to, ms));
  }

  /** Breaks all connections that a machine has dialled. */
  resetConnections(end: End): void {
    for (const socket of this.#sockets.get(end)?.splice(0) ?? []) socket.terminate();
  }

  drop(matches: (packet: Packet) => boolean): Interception {
    return this.traffic.intercept("drop", matches);
  }

  hold(matches: (packet: Packet) => boolean): Interception {
    return this.traffic.intercept("hold", matches);
  }

  record(matches: (packet: Packet) => boolean): Interception {
    return this.traffic.intercept("record", matches);
  }

  /** Starts a client on a new machine. */
  connect(options: ConnectOptions): VirtualClient {
    const address = this.nextAddress();
    const process = new Process(this.time, new MachineClocks(this.time, 1, 0));
    const end = { address, process };
    const quorate = connectFrom(
      {
        clock: process.clock,
        createDial: ({ cluster }) => this.createDial(end, process, cluster),
        seed: keyedSeed(this.seed, Purpose.clientSeed, address, 0),
        owner: `client ${address}`,
        staysAtOneNode: false,
      },
      options,
    );
    this.#clients.push(end);
    // The client and its end are one object, so that tests can compare it with `packet.from`.
    return Object.assign(end, quorate);
  }

  /** Returns a dialler by which a process on the machine `from` reaches the client port of any node. */
  createDial(from: End, process: Process, cluster = ""): Dial {
    const dial = dialOver({ clock: process.clock, cluster, openSocket: this.createSocketOpener(from, process) });
    return this.traffic.wrapDial(dial, from, process, (endpoint) => this.nodes.get(endpoint));
  }

  createSocketOpener(from: End, process: Process): OpenSocket {
    return (url, events) => {
      const node = this.nodes.get(url.slice(0, url.lastIndexOf("/")));
      const to = node?.address ?? 0;
      const isPeer = url.endsWith("/peer");
      const frameBytesMax = isPeer ? NET_LIMITS.peerFrameBytesMax : NET_LIMITS.clientFrameBytesMax;
      const socket = dialSimulated(
        {
          client: { process, ...SOCKET_SIZES },
          toServer: this.network.createStream(from.address, to),
          toClient: this.network.createStream(to, from.address),
          serverAt: () => {
            const listener = node?.listener(isPeer) ?? null;
            return listener && { ...SOCKET_SIZES, frameBytesMax, ...listener };
          },
        },
        events,
      );
      if (!this.#sockets.has(from)) this.#sockets.set(from, []);
      this.#sockets.get(from)!.push(socket);
      return socket;
    };
  }

  nextAddress(): number {
    return ++this.#lastAddress;
  }

  /** Stops time for good. Throws if a node has a failure that the test has not taken. */
  close(): void {
    this.time.freeze();
    const [failure] = [...this.nodes.values()].flatMap((node) => node.failures.splice(0));
    if (failure !== undefined) throw failure;
  }
}

function changeLinks(
  one: Ends,
  other: Ends,
  isOneWay: boolean,
  change: (from: number, to: number) => () => void,
): () => void {
  const undos = [one]
    .flat()
    .flatMap(({ address: from }) =>
      [other]
        .flat()
        .flatMap(({ address: to }) => (isOneWay ? [change(from, to)] : [change(from, to), change(to, from)])),
    );
  return (): void => {
    for (const undo of undos.splice(0)) undo();
  };
}
