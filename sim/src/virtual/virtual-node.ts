import type { Clock, QuorateError } from "@quorate/base";
import { type Dial, pause } from "@quorate/client";
import {
  LOG_LIMITS,
  type LogLimits,
  LOSE_ALL,
  type NodeAddress,
  type PowerLoss,
  type Replica,
  SNAPSHOT_DEFAULTS,
  type SnapshotLimits,
  WAL_DEFAULTS,
  type WalLimits,
} from "@quorate/log";
import { createPeerTransportOver, type OpenSocket, type PeerTransport } from "@quorate/net";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { type AssembledNode, assembleNode, type MoveRequest, type MoveResult, type NodeHooks } from "@quorate/cluster";
import { keyedSeed, Purpose } from "../facts/keyed-random.ts";
import { type DiskWorld, FaultyDisk } from "../world/faulty-disk.ts";
import { MachineClocks } from "../world/machine-clocks.ts";
import { servedOf } from "../world/node-replicas.ts";
import type { SimulatedNetwork } from "../world/network.ts";
import { Process } from "../world/process.ts";
import type { ListeningSide } from "../world/socket-pair.ts";
import type { RunningTime } from "./running-time.ts";
import type { End, Traffic } from "./traffic.ts";

type AssembleNodeOptions = Parameters<typeof assembleNode>[0];

/** Filling files of the default size with zeros would take most of a test's time. */
const SMALL_FILES = {
  segmentBytes: 256 * 1024,
  unitBytesMax: 128 * 1024,
  batchBytesMax: 64 * 1024,
  commandBytesMax: 64 * 1024,
  batchCommandsMax: 512,
};

/** The parts of `VirtualWorld` that a node uses. */
interface NodeWorld extends DiskWorld {
  readonly time: RunningTime;
  readonly network: SimulatedNetwork;
  readonly traffic: Traffic;
  readonly nodes: Map<string, VirtualNode>;
  nextAddress(): number;
  createDial(from: End, process: Process, cluster: string): Dial;
  createSocketOpener(from: End, process: Process): OpenSocket;
}

/** Any options of `assembleNode`, and shorthands for `hostLimits`. */
export interface NodeOptions extends Partial<Omit<AssembleNodeOptions, "hooks">> {
  readonly hooks?: Partial<NodeHooks>;
  /** The defaults are those of production, but segments have 256 KiB and commands at most 64 KiB. */
  readonly limits?: Partial<LogLimits & WalLimits & SnapshotLimits>;
  readonly electionTimeoutMs?: number;
  readonly isMemoryFull?: () => boolean;
}

/** What a process that is about to start can use. */
export interface StartingProcess {
  readonly id: number;
  readonly node: VirtualNode;
  readonly clock: Clock;
  /** Returns a dialler that reaches the nodes of all clusters over the network. */
  readonly createDial: (options?: { readonly cluster?: string }) => Dial;
}

/** A function is called at each start. */
export type NodeOptionsSource = NodeOptions | ((process: StartingProcess) => NodeOptions);

export function endpointOf(cluster: string, id: number): string {
  return `ws://${cluster}-${id}:7401`;
}

export function hostLimitsOf(
  changed: NodeOptions["limits"],
  electionTimeoutMs = 300,
): AssembleNodeOptions["hostLimits"] {
  const limits = { ...LOG_LIMITS, ...WAL_DEFAULTS, ...SNAPSHOT_DEFAULTS, ...SMALL_FILES, ...changed };
  const protocol = { ...ENGINE_DEFAULTS, electionTimeoutMs, heartbeatMs: electionTimeoutMs / 6 };
  return { limits, walLimits: limits, snapshotLimits: limits, protocol };
}

/** A machine whose disk and clocks outlive the node processes that run on it. */
export class VirtualNode implements End {
  readonly id: number;
  readonly address: number;
  readonly endpoint: string;
  /** `jumpWallClock(ms)` sets an offset, `rate` a drift. */
  readonly clocks: MachineClocks;
  /** `memory` is the `MemoryDisk`; `stall`, `fill` and `failSync` inject faults. */
  readonly disk: FaultyDisk;
  /** Errors that stopped the node or a group. They fail the test unless it removes them. */
  readonly failures: QuorateError[] = [];
  /** Errors that the node survived. */
  readonly errors: QuorateError[] = [];
  /** Each begins with its kind and a colon. */
  readonly warnings: string[] = [];
  /** `stop()` and `resume()` pause it. Null while the node is down. */
  process: Process | null = null;
  #running: { readonly node: AssembledNode; readonly transport: PeerTransport } | null = null;
  readonly #world: NodeWorld;
  readonly #cluster: string;
  readonly #sources: NodeOptionsSource[];
  #savedAddresses: readonly NodeAddress[] = [];
  #starts = 0;

  constructor(world: NodeWorld, cluster: string, id: number, sources: readonly NodeOptionsSource[]) {
    this.#world = world;
    this.#cluster = cluster;
    this.#sources = [...sources];
    this.id = id;
    this.address = world.nextAddress();
    this.endpoint = endpointOf(cluster, id);
    this.clocks = new MachineClocks(world.time, 1, 1000 * this.address);
    this.disk = new FaultyDisk(world, this, () => undefined);
    world.nodes.set(this.endpoint, this);
  }

  get isUp(): boolean {
    return this.#running !== null;
  }

  get assembled(): AssembledNode {
    if (this.#running === null) throw new Error(`node ${this.id} is down`);
    return this.#running.node;
  }

  /** Returns the open replica of a group, if the node is up and has one. */
  replica(group: number = MAIN_GROUP): Replica | undefined {
    const node = this.#running?.node;
    if (group === MAIN_GROUP) return node?.replica ?? undefined;
    return node?.keyedGroups.replicas.find((replica) => replica.group === group);
  }

  /** Moves about the first 256 KiB of a span to another group, without an order in the catalog. */
  async moveSlice(request: MoveRequest): Promise<MoveResult> {
    const [move, { clock }] = [this.assembled.ranges.prepareSlice(request), this.process!];
    for (;;) {
      const result = await move.attempt();
      if (result.kind !== "conflict") return result;
      await pause(clock, result.pauseMs);
    }
  }

  hasLinkTo({ id }: VirtualNode): boolean {
    return this.#running?.transport.status().some(({ node, state }) => node === id && state === "open") ?? false;
  }

  /** Starts a process, and resolves once it serves. `changes` apply to later starts too. */
  start(changes: NodeOptionsSource = {}): Promise<void> {
    if (this.isUp) throw new Error(`node ${this.id} is up already`);
    this.#sources.push(changes);
    this.#starts += 1;
    this.#world.network.setPowerLost(this.address, false);
    const process = new Process(this.#world.time, this.clocks);
    this.process = process;
    this.#running = this.#assemble(process);
    return this.#running.node.start().then(
      () => undefined,
      (error: unknown) => {
        if (this.process === process) this.kill();
        throw error;
      },
    );
  }

  /** Kills the process if there is one, and starts another. */
  restart(changes: NodeOptionsSource = {}): Promise<void> {
    this.kill();
    return this.start(changes);
  }

  /** Hands over the groups and closes the log. */
  async stop(): Promise<void> {
    await this.assembled.handOver();
    await this.assembled.close();
    this.kill();
  }

  /** Ends the process. Its connections are reset, and the disk keeps all that it wrote. */
  kill(): void {
    this.#endProcess();
    this.disk.memory.kill();
  }

  /** The peers notice only silence. By default, all unsynced writes are lost. */
  losePower(loss: PowerLoss = LOSE_ALL): void {
    this.#world.network.setPowerLost(this.address, true);
    this.#endProcess();
    this.disk.memory.crash(loss);
  }

  /** Kills the process and replaces the disk by an empty one. */
  wipe(): void {
    this.kill();
    this.disk.replaceByEmpty();
    this.#savedAddresses = [];
  }

  listener(isPeer: boolean): Pick<ListeningSide, "process" | "accept"> | null {
    if (this.#running === null) return null;
    const port = isPeer ? this.#running.transport : this.#running.node.clients;
    return { process: this.process!, accept: (make) => port.accept(make) };
  }

  #endProcess(): void {
    this.disk.processEnded();
    this.process?.end();
    this.process = null;
    this.#running = null;
  }

  #optionsOf(process: Process): NodeOptions {
    const createDial = ({ cluster = "" } = {}): Dial => this.#world.createDial(this, process, cluster);
    const starting = { id: this.id, node: this, clock: process.clock, createDial };
    return this.#sources
      .map((source) => (typeof source === "function" ? source(starting) : source))
      .reduce((all, next) => ({
        ...all,
        ...next,
        hooks: { ...all.hooks, ...next.hooks },
        limits: { ...all.limits, ...next.limits },
      }));
  }

  #assemble(process: Process): { node: AssembledNode; transport: PeerTransport } {
    const { id } = this;
    const world = this.#world;
    const { clock } = process;
    const { hooks, limits, electionTimeoutMs, ...options } = this.#optionsOf(process);
    const { cluster = this.#cluster, initialNodes = [id], isMemoryFull = (): boolean => false } = options;
    const seed = keyedSeed(world.seed, Purpose.nodeSeed, this.address, this.#starts);
    const endOf = (peer: number): End => world.nodes.get(endpointOf(this.#cluster, peer))!;
    const transport = createPeerTransportOver({
      cluster,
      node: id,
      peers: new Map([...initialNodes, id].map((peer) => [peer, endpointOf(this.#cluster, peer)])),
      savedAddresses: this.#savedAddresses,
      saveAddresses: (addresses) => (this.#savedAddresses = addresses),
      incarnation: () => node.incarnation(),
      isMember: (peer) => node.mustReach(peer),
      memberIncarnation: (peer) => node.memberIncarnation(peer),
      clock,
      seed,
      openSocket: world.createSocketOpener(this, process),
    });
    const node: AssembledNode = assembleNode({
      disk: this.disk.memory,
      transport: world.traffic.wrapTransport(transport, this, process, endOf),
      peers: transport,
      clock,
      seed,
      cluster,
      id,
      pid: this.#starts,
      initialNodes,
      join: false,
      zone: "",
      machines: [],
      skippedRequests: [],
      upgradesAutomatically: true,
      hostLimits: { ...hostLimitsOf(limits, electionTimeoutMs), isMemoryFull },
      portLimits: {},
      ...options,
      hooks: {
        beforeOpen: (replicaOptions) => replicaOptions,
        serve: (replica) => servedOf(replica, false),
        onFailed: (error) => this.failures.push(error),
        onGroupFailed: (error) => this.failures.push(error),
        onError: (error) => this.errors.push(error),
        onBug: ({ cause }) => world.time.onError(cause),
        onWarning: (kind, what) => this.warnings.push(`${kind}: ${what}`),
        wrapOwnDial: (dial) => world.traffic.wrapDial(dial, this, process, (endpoint) => world.nodes.get(endpoint)),
        ...hooks,
      },
    });
    return { node, transport };
  }
}
