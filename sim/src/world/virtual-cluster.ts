import type { DiskOperation, FramePart, MemoryNetwork, PeerMessage } from "@quorate/log";
import type { MachineDefinition, Shape } from "@quorate/machine";
import type { Entry, Sender } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import type { ConnectOptions } from "@quorate/sdk";
import type { Report } from "./facts/catalogue.ts";
import { type Coverage, MOMENT_PREFIX } from "./facts/coverage.ts";
import type { FaultKind } from "./facts/fault.ts";
import { combineGroupObservers } from "./facts/group-observers.ts";
import { combineObservers, type ObservedRun, type Observer } from "./facts/observer.ts";
import { DataLossGuard } from "./data-loss-guard.ts";
import type { SimulatedNetwork } from "./network.ts";
import { ELECTION_TIMEOUT_MS, type NodeOptions, type NodeOptionsSource, withLowLimits } from "./node-options.ts";
import { NodeTimelines } from "./node-timelines.ts";
import { createObjectLinks } from "./object-links.ts";
import type { RollingHash } from "./rolling-hash.ts";
import type { RunningTime } from "./running-time.ts";
import { type GroupObservers, SimulatedGroup } from "./simulated-group.ts";
import { StepTraps } from "./step-traps.ts";
import { StrayFrames } from "./stray-frames.ts";
import type { TokensFile } from "./tokens-file.ts";
import { Trigger } from "./trigger.ts";
import { VirtualNode } from "./virtual-node.ts";
import type { ClientMachine, VirtualClient, VirtualWorld, WorldOptions } from "./virtual-world.ts";

/** The options of `NodeOptions` apply to all nodes. `groups` is 2 by default. */
export interface ClusterOptions extends Omit<NodeOptions, "seed">, WorldOptions {
  /** The number of initial nodes; 3 by default. */
  readonly nodes?: number;
  /** More options for one node. Called at each of its starts. */
  readonly perNode?: NodeOptionsSource;
  /** The world of another cluster, whose time and network this one shares. It then needs its own name, `cluster`. */
  readonly world?: VirtualWorld;
  readonly setup?: Partial<ClusterSetup>;
}

/** How the simulator connects and observes the nodes of a cluster. */
export interface ClusterSetup {
  /** Whether the nodes use the production transport over sockets, which is the default, or pass messages as objects. */
  readonly wire: boolean;
  /** Creates the checks of the cluster. By default, it has none. */
  readonly createChecker: ((cluster: VirtualCluster) => ClusterChecker) | null;
  /** The kinds of fault that may strike. Some need records of earlier messages. */
  readonly faultKinds: readonly FaultKind[];
  /** The size of a socket's buffer. A small one lets slow readers cause back pressure. */
  readonly bufferBytes: number;
  /** The first part of the nodes' host names. The default is the name of the cluster. */
  readonly host: string;
  /** The machines whose commands and results the reports show as values. */
  readonly shownMachines: readonly MachineDefinition<Shape>[];
  /** A machine whose replicas differ on purpose. `state/impure-parts.ts` says what the checks then allow. */
  readonly impureMachine: string;
}

/** Checks a cluster at every step, and passes violations to its `report`. It must not influence the run. */
export interface ClusterChecker {
  /** Whether its observers need the messages in the frames between nodes, which are costly to decode. */
  readonly readsFrames: boolean;
  /** Called once for each group, before any node opens it. */
  observeGroup(id: number): GroupObservers;
  diskOperates?(node: number, operation: DiskOperation): void;
}

/** Nodes from `assembleNode` on simulated disks, sockets and clocks, with their observers. */
export class VirtualCluster {
  /** Time and network: `sleep`, `until`, `cut`, `isolate`, `delay`, `drop`, `hold`, `record`. */
  readonly world: VirtualWorld;
  readonly seed: number;
  readonly time: RunningTime;
  readonly network: SimulatedNetwork;
  readonly hash: RollingHash;
  readonly coverage: Coverage;
  readonly report: Report;
  readonly name: string;
  readonly wire: boolean;
  readonly faultKinds: readonly FaultKind[];
  readonly bufferBytes: number;
  readonly electionTimeoutMs: number;
  /** All machines, also those that are down. */
  readonly nodes: VirtualNode[] = [];
  readonly timelines: NodeTimelines = new NodeTimelines(this.nodes);
  /** The machines that form the cluster. */
  readonly initialNodes: readonly VirtualNode[];
  /** The groups that any node has opened, in ascending order of their numbers. The first one is group 1. */
  readonly groups: SimulatedGroup[] = [];
  /** The clients that faults may hit. */
  readonly clients: ClientMachine[] = [];
  /** Receives every observable event of the cluster. */
  readonly observer: Observer = combineObservers([]);
  readonly observedRun: ObservedRun;
  /** Null if no invariants are checked. */
  readonly checker: ClusterChecker | null;
  readonly strayFrames: StrayFrames = new StrayFrames();
  readonly stepTraps: StepTraps;
  /** By node. Empty if the run uses no tokens. */
  readonly tokensFiles: Map<number, TokensFile> = new Map();
  /** The links between the nodes, unless they use sockets. */
  readonly peers: MemoryNetwork;
  /** Decides which disks the faults may destroy. */
  readonly dataLossGuard: DataLossGuard = new DataLossGuard(this);
  readonly #host: string;
  readonly shownMachines: readonly MachineDefinition<Shape>[];
  readonly #addressBase: number;
  readonly #sources: readonly NodeOptionsSource[];
  readonly #observers: Observer[] = [];
  readonly #framesTrigger = new Trigger<{ readonly sender: VirtualNode; readonly parts: readonly FramePart[] }>();
  readonly #operationsTrigger = new Trigger<{ readonly node: VirtualNode; readonly operation: DiskOperation }>();
  #isFormed = false;
  #hasFailedOver = false;
  #frameCount = 0;

  constructor(world: VirtualWorld, options: ClusterOptions) {
    const { nodes = 3, perNode = {}, cluster = "test", setup = {}, ...rest } = options;
    const { seed: _seed, limitMs: _limitMs, world: _world, ...all } = rest;
    this.world = world;
    this.seed = world.seed;
    this.time = world.time;
    this.network = world.network;
    this.hash = world.hash;
    this.coverage = world.coverage;
    this.report = world.report;
    this.name = cluster;
    this.wire = setup.wire ?? true;
    this.faultKinds = setup.faultKinds ?? [];
    this.bufferBytes = setup.bufferBytes ?? 1024 * 1024;
    this.electionTimeoutMs = all.electionTimeoutMs ?? ELECTION_TIMEOUT_MS;
    this.stepTraps = new StepTraps(world.time);
    this.peers = createObjectLinks(this);
    this.observedRun = observedRunOf(this, setup.impureMachine);
    this.shownMachines = options.setup?.shownMachines ?? [];
    this.checker = setup.createChecker?.(this) ?? null;
    this.#host = setup.host ?? cluster;
    this.#addressBase = world.addCluster(this.observer);
    this.#sources = [
      withLowLimits(world.lowLimits),
      { initialNodes: Array.from({ length: nodes }, (_, index) => index + 1), groups: 2, ...all },
      perNode,
    ];
    this.initialNodes = Array.from({ length: nodes }, () => this.addMachine());
  }

  get endpoints(): string[] {
    return this.nodes.map(({ endpoint }) => endpoint);
  }

  /** Whether the cluster has formed, that is, every initial machine has begun to serve. */
  get isFormed(): boolean {
    this.#isFormed ||= this.initialNodes.every(({ incarnation }) => incarnation > 0);
    return this.#isFormed;
  }

  /** Whether the observers or a fault need the messages in the frames between nodes. */
  get readsFrames(): boolean {
    return this.checker?.readsFrames === true || this.#observers.length > 0 || this.#framesTrigger.isArmed;
  }

  /** Whether placement controllers replace the replicas of a lost disk. */
  get hasControllers(): boolean {
    return true;
  }

  node(id: number): VirtualNode {
    const node = this.nodes[id - 1];
    if (node === undefined) throw new RangeError(`there is no node ${id}`);
    return node;
  }

  endpointOf(id: number): string {
    return `ws://${this.#host}-${id}:7401`;
  }

  /** In the first cluster of a world, the address of a node is its id. */
  addressOf(id: number): number {
    return this.#addressBase + id;
  }

  /** Returns the machines whose codecs show the commands of a group in reports. */
  machinesOf(_group: number): readonly MachineDefinition<Shape>[] {
    return this.shownMachines;
  }

  /** Whether a node has every version of the machines that may come into force. */
  hasLastRelease(_node: VirtualNode): boolean {
    return true;
  }

  /** Lets the next process of a node run the next release, if there is one. */
  installNextRelease(node: VirtualNode): void {
    if (!this.hasLastRelease(node)) node.release += 1;
  }

  /** Starts all nodes, and resolves once they serve and the main group has a leader. */
  async start(): Promise<this> {
    await Promise.all(this.nodes.map((node) => node.start()));
    await this.leader();
    return this;
  }

  /** Starts a client on a new machine. */
  connect(options: Partial<ConnectOptions> = {}): VirtualClient {
    return this.world.connect({ endpoints: this.endpoints, ...options });
  }

  /** Waits until one of `among` leads the group. If several believe so, returns the one with the highest ballot. */
  leader(group: number = MAIN_GROUP, among: readonly VirtualNode[] = this.nodes): Promise<VirtualNode> {
    const ballotOf = (node: VirtualNode): number => node.replica(group)!.state().ballot;
    return this.world.until(() => {
      const leaders = among.filter((node) => node.replica(group)?.state().role === "leader");
      return leaders.sort((one, other) => ballotOf(other) - ballotOf(one))[0];
    });
  }

  /** Returns all nodes but these. */
  others(...nodes: readonly VirtualNode[]): VirtualNode[] {
    return this.nodes.filter((node) => !nodes.includes(node));
  }

  /** Adds a machine with the next id, and does not start it. */
  addMachine(options: NodeOptionsSource = {}): VirtualNode {
    const node = new VirtualNode(this, this.nodes.length + 1, [...this.#sources, options]);
    this.nodes.push(node);
    return node;
  }

  /** Starts a new or wiped node with `join`, and makes it a voter of the main group. */
  async join(node: VirtualNode = this.addMachine()): Promise<VirtualNode> {
    // A leader that still has a link to the old disk would answer that the node is a member already.
    await this.world.until(() => !this.nodes.some((other) => other.hasLinkTo(node)));
    await Promise.all([node.start({ join: true }), this.changeMembers("add", node)]);
    await this.world.until(() => node.replica()?.state().role === "follower");
    return node;
  }

  /** Asks the leader of the main group for a change, again and again, until it has begun. */
  async changeMembers(action: "add" | "remove" | "transfer", { id }: VirtualNode): Promise<void> {
    const operator = this.connect();
    for (const endMs = this.world.nowMs + this.world.patienceMs; ; await this.world.sleep(100)) {
      try {
        await operator.client.changeMembers((await this.leader()).endpoint, { action, node: id, force: false });
        return await operator.close();
      } catch (error) {
        if (this.world.nowMs > endMs) throw error;
      }
    }
  }

  /** Lets an observer receive the events of all groups, after their checkers. It must not influence the run. */
  observe(observer: Observer): void {
    this.#observers.push(observer);
    this.#connectObservers();
    observer.runBegan(this.observedRun);
  }

  /** Must be called before a node opens a replica. */
  groupOpens(id: number): void {
    for (let next = MAIN_GROUP + this.groups.length; next <= id; next++)
      this.addGroup(new SimulatedGroup(this, next, this.checker?.observeGroup(next) ?? { observers: [] }));
  }

  protected addGroup(group: SimulatedGroup): void {
    this.groups.push(group);
    this.#connectObservers();
    group.observer.runBegan(this.observedRun);
    for (const node of this.nodes) if (node.supervisor.hasDamage) group.observer.diskDamaged(node.id);
  }

  /** Others keep `observer`, so it stays the same object. */
  #connectObservers(): void {
    const groups = this.groups.map(
      ({ id, observer, observerOfTimelines }) => [id, this.#hasFailedOver ? observerOfTimelines : observer] as const,
    );
    const ofGroups = groups.length === 0 ? [] : [combineGroupObservers(new Map(groups))];
    Object.assign(this.observer, combineObservers([...ofGroups, ...this.#observers]));
  }

  // ── events that faults wait for. Each function calls `run` once, unless the returned function is called first. ──

  /**
   * Waits until a node is about to send accept messages of a group.
   *
   * @param carrying - the kind of entry that the accept messages must have; null for any kind.
   */
  whenAccepts(group: number, run: (leader: VirtualNode) => void, carrying: Entry["kind"] | null = null): () => void {
    const isSuch = (message: PeerMessage): boolean =>
      message.kind === "accept" && (carrying === null || message.entries.some(({ kind }) => kind === carrying));
    return this.whenSends(group, isSuch, run);
  }

  whenSends(
    group: number,
    isSuch: (message: PeerMessage, node: VirtualNode) => boolean,
    run: (node: VirtualNode, message: PeerMessage) => void,
  ): () => void {
    const reportHit = this.#hitReporter();
    return this.#framesTrigger.arm(({ sender, parts }) => {
      const found = parts.find((part) => part.group === group && isSuch(part.message, sender));
      if (found === undefined) return false;
      reportHit(sender);
      run(sender, found.message);
      return true;
    });
  }

  /** Waits until a node's disk begins a matching operation. */
  whenDiskOperates(
    isSuch: (node: VirtualNode, operation: DiskOperation) => boolean,
    run: (node: VirtualNode) => void,
  ): () => void {
    const reportHit = this.#hitReporter();
    return this.#operationsTrigger.arm(({ node, operation }) => {
      if (!isSuch(node, operation)) return false;
      reportHit(node);
      run(node);
      return true;
    });
  }

  /** Waits until a node reaches a named moment. */
  whenReached(awaited: string, run: (node: VirtualNode) => void): () => void {
    const reportHit = this.#hitReporter();
    return this.world.moments.arm(({ node: at, moment }) => {
      const node = moment === awaited ? this.nodes.find((each) => each === at) : undefined;
      if (node === undefined) return false;
      reportHit(node);
      run(node);
      return true;
    });
  }

  /**
   * Returns a function that reports which node the current fault hit. The function may be called
   * long after the fault struck, when an event triggers the effect of the fault.
   */
  #hitReporter(): (node: VirtualNode) => void {
    const index = this.world.currentFault;
    return ({ id }) => {
      this.world.currentFault = index;
      this.observer.faultHit(index, id);
    };
  }

  // ── what the nodes report ──

  /** @param group - 0 if it is not known. */
  reached(node: VirtualNode, moment: string, group: number = 0): void {
    if (moment === "timeline-entered" && !this.#hasFailedOver) {
      this.#hasFailedOver = true;
      this.#connectObservers();
    }
    this.coverage.note(MOMENT_PREFIX + moment);
    if (this.world.moments.isArmed) this.world.moments.fire({ node, moment, group });
  }

  diskOperates(node: VirtualNode, operation: DiskOperation): void {
    this.checker?.diskOperates?.(node.id, operation);
    if (this.#operationsTrigger.isArmed) this.#operationsTrigger.fire({ node, operation });
  }

  /** Reports a frame between nodes right before it is sent, and returns its number. */
  frameLeaves(from: number, to: number, parts: readonly FramePart[]): number {
    const frame = ++this.#frameCount;
    if (this.#framesTrigger.isArmed) this.#framesTrigger.fire({ sender: this.node(from), parts });
    this.observer.frameSent(frame, from, to, parts);
    return frame;
  }

  /** Called when a node hands a message to its transport. */
  sent(node: number, sender: Sender, to: readonly number[], message: PeerMessage, group: number): void {
    this.hash.addText(message.kind);
    const fields = message as unknown as Readonly<Record<string, unknown>>;
    for (const name in fields) {
      const value = fields[name];
      if (typeof value === "number") this.hash.add(value);
    }
    this.observer.messageSent(node, sender, to, message, group);
  }
}

function observedRunOf(cluster: VirtualCluster, impureMachine: string | undefined): ObservedRun {
  const { seed, time, nodes, clients } = cluster;
  const node = (id: number): VirtualNode => nodes[id - 1]!;
  return {
    seed,
    impureMachine,
    get nodes() {
      return nodes.length;
    },
    get clients() {
      return clients.length;
    },
    machinesOf: (group) => cluster.machinesOf(group),
    get nowMs() {
      return time.nowMs;
    },
    get skippedMs() {
      return time.skippedMs;
    },
    clockMs: (id) => node(id).clocks.nowMs(),
    clockRate: (id) => node(id).clocks.rate,
    sleepCount: (id) => node(id).clocks.sleepCount,
    hasAlwaysKeptDriftBound: (id) => node(id).clocks.hasAlwaysKeptDriftBound,
    filePaths: (id) => node(id).disk.memory.paths(),
    durableContent: (id, path) => node(id).disk.memory.durableContent(path),
    isReadable: (id, path) => node(id).disk.memory.isReadable(path),
  };
}
