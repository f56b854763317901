import type { ClientLimits, Dial } from "@quorate/client";
import { dialOver, type OpenSocket, type Socket } from "@quorate/net";
import { connectFrom, type ConnectOptions, type Quorate } from "@quorate/sdk";
import type { Report, Violation } from "./facts/catalogue.ts";
import { Coverage } from "./facts/coverage.ts";
import { keyedSeed, Purpose } from "./facts/keyed-random.ts";
import { areDefaults, limitsOfPart, type LowLimits } from "./facts/low-limits.ts";
import type { Observer } from "./facts/observer.ts";
import { type Backend, Balancer, type BalancerOptions } from "./balancer.ts";
import { MachineClocks } from "./machine-clocks.ts";
import { SimulatedNetwork } from "./network.ts";
import { Process } from "./process.ts";
import { createSecretSource } from "./seeded-secrets.ts";
import { RollingHash } from "./rolling-hash.ts";
import { RunningTime, TimeLimitError } from "./running-time.ts";
import { type ListeningNode, createClientOpener } from "./sockets.ts";
import { type End, type Interception, type Packet, Traffic } from "./traffic.ts";
import { Trigger } from "./trigger.ts";

/** The addresses of clients lie above this one, and those of nodes below. */
export const CLIENT_ADDRESS_BASE = 1024;
const NODES_PER_CLUSTER_MAX = 32;

export interface WorldOptions {
  /** Determines all delays and random numbers. The default is 1. */
  readonly seed?: number;
  /** The test fails if it still waits at this virtual time. The default is 5 minutes. */
  readonly limitMs?: number;
  /** How long `until` waits by default. The default is a minute. */
  readonly patienceMs?: number;
}

/** A machine that opens sockets. */
interface DiallingEnd extends End {
  /** Those that have not closed yet. */
  readonly sockets: Set<Socket>;
}

/** The machine of a client, as faults see it. */
export interface ClientMachine extends DiallingEnd {
  /** `end()` kills the client, `stop()` and `resume()` pause it, `clocks` are those of its machine. */
  readonly process: Process;
  /** For reports. By default, a client is named after its address. */
  name?: string;
  /** Kills the client abruptly, and starts another one in its place. Without it, no fault kills the client. */
  replace?: (downMs?: number) => void;
  /** Like `replace`, but the process first gets SIGTERM and a grace time. */
  terminate?: (downMs: number) => void;
  /** Whether no fault may kill or pause it. */
  isSpared?: boolean;
  /** Aborts the signals of its calls, or closes it and starts another one. */
  giveUp?: (how: "abort" | "close") => void;
}

/** A client on a machine of its own. */
export interface VirtualClient extends Quorate, ClientMachine {}

interface LinkOptions {
  readonly isOneWay?: boolean;
}

type Ends = End | readonly End[];

/** The time and the network that the clusters and clients of a run or a test share. */
export class VirtualWorld {
  /** Set only in the process that hunts a planted bug: violations of other invariants are then ignored. */
  static countedInvariants: readonly string[] | undefined;
  readonly seed: number;
  readonly patienceMs: number;
  readonly time: RunningTime;
  readonly network: SimulatedNetwork;
  readonly traffic: Traffic = new Traffic();
  readonly hash: RollingHash = new RollingHash();
  readonly coverage: Coverage = new Coverage();
  /** The nodes of all clusters, by endpoint. */
  readonly nodes: Map<string, ListeningNode & End & { readonly failures: Error[] }> = new Map();
  /** Fires when a node reaches a named moment. `group` is 0 if it is not known. */
  readonly moments: Trigger<{ readonly node: End; readonly moment: string; readonly group: number }> = new Trigger();
  violation: Violation | null = null;
  onViolation: () => void = () => undefined;
  /** Records a violation. Only the first one counts; the run ends after the current step. */
  readonly report: Report = (invariant, witness) => {
    if (VirtualWorld.countedInvariants?.includes(invariant) === false) return;
    this.violation ??= { invariant, witness, atMs: this.time.nowMs };
    this.onViolation();
  };
  /** Whether faults still strike, that is, healing has not begun. */
  areFaultsActive = true;
  /**
   * The fault that acted last, as an index in the fault schedule. A fault acts when it strikes.
   * Some faults act again later, when an event occurs that they wait for.
   */
  currentFault = 0;
  /**
   * Whether all clocks have stayed within the drift bound so far. Leases rely on that bound, and so
   * do clients that hold locks.
   */
  areClocksWithinDrift = true;
  /** For the nodes and clients that are added later. The options of a cluster override them. */
  lowLimits: LowLimits = {};
  readonly #clients: End[] = [];
  /** By endpoint. */
  readonly #balancers = new Map<string, Balancer>();
  /** Those of each cluster. */
  readonly #observers: Observer[] = [];
  #lastAddress = CLIENT_ADDRESS_BASE;

  constructor({ seed = 1, limitMs = 300_000, patienceMs = 60_000 }: WorldOptions = {}) {
    this.seed = seed;
    this.patienceMs = patienceMs;
    this.time = new RunningTime(limitMs);
    // A trace shows the first cluster.
    this.network = new SimulatedNetwork(this.time, seed, this.hash, {
      linkCut: (from, to) => this.#observers[0]?.linkCut(from, to),
      linkHealed: (from, to) => this.#observers[0]?.linkHealed(from, to),
    });
  }

  /** Returns the address that precedes those of the cluster's nodes. */
  addCluster(observer: Observer): number {
    return NODES_PER_CLUSTER_MAX * (this.#observers.push(observer) - 1);
  }

  get nowMs(): number {
    return this.time.nowMs;
  }

  /** Bounds on time and on repeated work apply only then. */
  get hasDefaultLimits(): boolean {
    return areDefaults(this.lowLimits);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.after(ms, resolve));
  }

  /**
   * Resolves with the first truthy result of `condition`. It is checked after every step, so the caller can inject a
   * fault before the next one. An async condition is checked every 20 ms.
   */
  async until<T>(
    condition: () => T | Promise<T>,
    timeoutMs: number = this.patienceMs,
  ): Promise<NonNullable<Exclude<T, false>>> {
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

  /** Cuts machines off from all other nodes, clients and balancers that exist now. */
  isolate(ends: Ends): () => void {
    const inside = [ends].flat();
    const others = [...this.nodes.values(), ...this.#clients, ...this.#balancers.values()].filter(
      (end) => !inside.includes(end),
    );
    return this.cut(inside, others);
  }

  /** Adds `ms` to each direction of the links between two sets of machines. A link takes 0.1 to 1 ms by itself. */
  delay(one: Ends, other: Ends, ms: number, { isOneWay = false }: LinkOptions = {}): () => void {
    return changeLinks(one, other, isOneWay, (from, to) => this.network.addLatency(from, to, ms));
  }

  /** Breaks all connections that a machine has dialled. */
  resetConnections({ sockets }: DiallingEnd): void {
    for (const socket of sockets) socket.terminate();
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

  /** Starts a process on a new machine. */
  addMachine(): ClientMachine {
    const process = new Process(this.time, new MachineClocks(this.time, 1, 0));
    const end = { address: this.nextAddress(), process, sockets: new Set<Socket>() };
    this.#clients.push(end);
    return end;
  }

  /** Starts a client on a new machine. */
  connect(options: ConnectOptions, limits: Partial<ClientLimits> = {}): VirtualClient {
    const end = this.addMachine();
    const { address, process } = end;
    const quorate = connectFrom(
      {
        clock: process.clock,
        createDial: ({ cluster, token }) => this.createDial(end, process, cluster, token),
        seed: keyedSeed(this.seed, Purpose.clientSeed, address, 0),
        owner: `client ${address - CLIENT_ADDRESS_BASE}`,
        staysAtOneNode: false,
        drawSecret: createSecretSource(this.seed, address),
        limits: { ...limitsOfPart("client", this.lowLimits), ...limits },
      },
      options,
    );
    // The client and its end are one object, so that tests can compare it with `packet.from`.
    return Object.assign(end, quorate);
  }

  /** Starts a load balancer on a new machine. Clients reach the nodes through its `endpoint`. */
  addBalancer(nodes: readonly Backend[], options: BalancerOptions = {}): Balancer {
    const balancer = new Balancer(this, this.nextAddress(), nodes, options);
    this.#balancers.set(balancer.endpoint, balancer);
    return balancer;
  }

  /** Returns a dialler by which a process on the machine `from` reaches the client port of any node. */
  createDial(from: DiallingEnd, process: Process, cluster = "", credential = ""): Dial {
    const openSocket = this.createSocketOpener(from, process);
    const dial = dialOver({ clock: process.clock, cluster, credential, openSocket });
    const dialNode = this.traffic.wrapDial(dial, from, process, (endpoint) => this.nodes.get(endpoint));
    // No node listens at the balancer's own endpoint, so a balancer without ready nodes refuses the connection.
    return (endpoint, events) => dialNode(this.#balancers.get(endpoint)?.choose(from)?.endpoint ?? endpoint, events);
  }

  createSocketOpener({ address, sockets }: DiallingEnd, process: Process): OpenSocket {
    return createClientOpener(this, { address, process, sockets });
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
