import type { QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import type { AssembledNode, MoveRequest, MoveResult } from "@quorate/cluster";
import { BLOCK_BYTES, LOSE_ALL, type NodeAddress, type PowerLoss, type Replica } from "@quorate/log";
import type { Socket } from "@quorate/net";
import { MAIN_GROUP } from "@quorate/ranges";
import { FaultyDisk } from "./faulty-disk.ts";
import { MachineClocks } from "./machine-clocks.ts";
import type { NodeOptionsSource } from "./node-options.ts";
import { NodeProcess } from "./node-process.ts";
import { Process } from "./process.ts";
import type { ListeningSide } from "./socket-pair.ts";
import { Supervisor } from "./supervisor.ts";
import type { End } from "./traffic.ts";
import type { ClusterView } from "./surroundings.ts";

/** A machine whose disk and clocks outlive the node processes that run on it. */
export class VirtualNode implements End {
  readonly cluster: ClusterView;
  readonly id: number;
  readonly address: number;
  readonly endpoint: string;
  /** `jumpWallClock(ms)` sets an offset, `rate` a drift. They may be replaced before the first start. */
  clocks: MachineClocks;
  /** `memory` is the `MemoryDisk`; `stall`, `fill` and `failSync` inject faults. */
  readonly disk: FaultyDisk;
  /** Injects the faults after which the node needs help, and gives that help. */
  readonly supervisor: Supervisor = new Supervisor(this);
  /** Errors that stopped the node or a group. They fail the test unless it removes them. */
  readonly failures: QuorateError[] = [];
  /** Errors that the node survived. */
  readonly errors: QuorateError[] = [];
  /** Each begins with its kind and a colon. */
  readonly warnings: string[] = [];
  /** The sockets that its processes have opened, and that have not closed yet. */
  readonly sockets: Set<Socket> = new Set();
  /** `stop()` and `resume()` pause it. Null while the node is down. */
  process: Process | null = null;
  /** The production code that runs in `process`; null if there is none. */
  running: NodeProcess | null = null;
  /** Stands for the file in which the node saves the addresses of its peers. */
  savedAddresses: readonly NodeAddress[] = [];
  /** Number of processes that this machine has started. */
  startCount = 0;
  /** The incarnation of the disk; 0 before the node has served from it. */
  incarnation = 0;
  /** The number of the installed release, by which the options of a start may choose the machines. */
  release = 0;
  readonly #sources: NodeOptionsSource[];

  constructor(cluster: ClusterView, id: number, sources: readonly NodeOptionsSource[]) {
    this.cluster = cluster;
    this.#sources = [...sources];
    this.id = id;
    this.address = cluster.addressOf(id);
    this.endpoint = cluster.endpointOf(id);
    this.clocks = new MachineClocks(cluster.time, 1, 1000 * this.address);
    this.disk = new FaultyDisk(cluster, this, (operation) => cluster.diskOperates(this, operation));
    cluster.world.nodes.set(this.endpoint, this);
  }

  get isUp(): boolean {
    return this.running !== null;
  }

  get assembled(): AssembledNode {
    if (this.running === null) throw new Error(`node ${this.id} is down`);
    return this.running.node;
  }

  /** Returns the open replica of a group, if the node is up and has one. */
  replica(group: number = MAIN_GROUP): Replica | undefined {
    const node = this.running?.node;
    if (group === MAIN_GROUP) return node?.replica ?? undefined;
    return node?.keyedGroups.replicas.find((replica) => replica.group === group);
  }

  /** Like `replica`, but also while the node starts or stops, and null if there is none. */
  replicaOf(group: number): Replica | null {
    return this.running?.replicas.find(group) ?? null;
  }

  /** The replicas of all groups that `replicaOf` finds. */
  get replicas(): readonly Replica[] {
    return this.running?.replicas.all ?? [];
  }

  /** Whether the node runs, and all groups that have data on it serve. */
  get areAllServing(): boolean {
    const isServing = (group: number): boolean => this.replicaOf(group) !== null;
    const hasAll = (): boolean =>
      this.assembled.host!.storedGroups().every(({ group, hasLeft }) => hasLeft || isServing(group));
    return isServing(MAIN_GROUP) && hasAll();
  }

  /** Whether the disk is full, and checkpoints will not change that. */
  get staysFull(): boolean {
    return this.running?.node.host!.status().diskShortage?.isPassing === false;
  }

  /** Whether the process has noticed that the disk is full. */
  get isDiskFull(): boolean {
    return this.running?.node.host!.status().diskFull ?? false;
  }

  /** Returns the ballot in which this node leads a group and accepts requests; 0 if it does not. */
  openBallotIn(group: number): number {
    return this.running?.replicas.openBallotIn(group) ?? 0;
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
    return this.running?.transport?.status().some(({ node, state }) => node === id && state === "open") ?? false;
  }

  /** Starts a process, and resolves once it serves. `changes` apply to later starts too. */
  start(changes: NodeOptionsSource = {}): Promise<void> {
    if (this.isUp) throw new Error(`node ${this.id} is up already`);
    this.configure(changes);
    const { process, started } = this.launch();
    return started.catch((error: unknown) => {
      if (this.process === process) this.kill();
      throw error;
    });
  }

  /** Changes the options of all later starts. */
  configure(changes: NodeOptionsSource): void {
    this.#sources.push(changes);
  }

  /** Starts a process, which keeps running if `started` is rejected. */
  launch(): NodeProcess {
    const { network, time, observer } = this.cluster;
    this.clocks.endAllSleep();
    network.setPowerLost(this.address, false);
    this.startCount += 1;
    this.supervisor.processStarts();
    this.process = new Process(time, this.clocks);
    this.running = new NodeProcess(this, this.process, this.#sources);
    this.disk.physicalSectorBytes = this.running.physicalSectorBytes ?? BLOCK_BYTES;
    observer.processStarted(this.id, this.startCount);
    return this.running;
  }

  /** Kills the process if there is one, and starts another. */
  restart(changes: NodeOptionsSource = {}): Promise<void> {
    this.kill();
    return this.start(changes);
  }

  /** Hands over the groups and closes the log. */
  async stop(): Promise<void> {
    const { assembled, process } = this;
    await assembled.handOver();
    await assembled.close();
    if (this.process === process) this.kill();
  }

  /** Ends the process. Its connections are reset, and the disk keeps all that it wrote. */
  kill(): void {
    if (this.process === null) return;
    this.#endProcess();
    this.disk.memory.kill();
    this.cluster.observer.processDied(this.id);
  }

  /**
   * The peers notice only silence. By default, all unsynced writes are lost.
   *
   * @param loss - a number stands for random bits, by which each unsynced sector is kept, lost or torn.
   */
  losePower(loss: PowerLoss | number = LOSE_ALL): void {
    this.cutPower();
    if (typeof loss !== "number") this.disk.memory.crash(loss);
    else if (this.disk.losePower(loss)) this.cluster.observer.logTorn(this.id);
  }

  /** Ends the process without a word to its peers. The caller must decide what remains on the disk. */
  cutPower(): void {
    this.cluster.network.setPowerLost(this.address, true);
    this.#endProcess();
    this.cluster.observer.powerLost(this.id);
  }

  /** Kills the process and replaces the disk by an empty one. */
  wipe(): void {
    this.kill();
    this.disk.replaceByEmpty();
    this.savedAddresses = [];
    this.cluster.observer.diskReplaced(this.id, true, 0);
    this.incarnation = 0;
  }

  /** Returns the end that accepts connections; null if no process runs, or if it has no file descriptors left. */
  listener(isPeer: boolean): Pick<ListeningSide, "process" | "accept"> | null {
    return this.disk.lacksDescriptors ? null : (this.running?.listener(isPeer) ?? null);
  }

  #endProcess(): void {
    this.disk.processEnded();
    this.process?.end();
    this.process = null;
    this.running = null;
    // This closes the transport of the ended process. The new transport is never opened, so peers
    // cannot connect to this node.
    this.cluster.peers.transport(this.id);
  }
}
