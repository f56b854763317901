import type { Code, QuorateError } from "@quorate/base";
import { LOCK_MACHINE } from "@quorate/lock";
import { type DiskOperation, type FramePart, memoryNetwork, type MemoryNetwork, type PeerMessage } from "@quorate/log";
import type { Entry, Sender } from "@quorate/paxos";
import { CLUSTER, type RunConfig } from "../facts/config.ts";
import { CallLedger } from "./call-ledger.ts";
import { Coverage, type CoverageEvent } from "../facts/coverage.ts";
import { DataLossGuard } from "./data-loss-guard.ts";
import type { Report, Violation } from "../facts/catalogue.ts";
import { LockClaims } from "../ghost/lock-claims.ts";
import { ForcedLocks } from "../ghost/forced-locks.ts";
import { ClientHistory } from "../ghost/history.ts";
import { SegmentReader } from "../ghost/disk-reader.ts";
import { CatalogChecker } from "../invariants/catalog.ts";
import type { Checks } from "../invariants/checks.ts";
import { checkFinalName } from "../invariants/final-names.ts";
import { Trigger } from "./trigger.ts";
import { refusalOfPeerFrame } from "./corrupt-frames.ts";
import type { ActiveMemberships } from "./active-memberships.ts";
import type { Impurity } from "./impurity.ts";
import { MAIN_GROUP, type MachinesUnderTest } from "./machines-under-test.ts";
import { type Arrive, INTACT, RESEND_MS, SimulatedNetwork } from "./network.ts";
import { combineGroupObservers } from "../facts/group-observers.ts";
import { type Observer, combineObservers } from "../facts/observer.ts";
import { createObservedRun } from "./observed-run.ts";
import type { Operator } from "./operator.ts";
import { hasPlacement, Placement, zoneNameOf } from "./placement.ts";
import { RelayLedger } from "./relay-ledger.ts";
import { RollingHash } from "./rolling-hash.ts";
import type { SimulatedClient } from "./simulated-client.ts";
import { ShortStacks } from "./short-stacks.ts";
import { SimulatedGroup } from "./simulated-group.ts";
import { SimulatedNode } from "./simulated-node.ts";
import { StrayFrames } from "./stray-frames.ts";
import { VirtualTime } from "./virtual-time.ts";

/** Interval between two reads of a node's status, in simulated milliseconds. */
const NODE_CHECK_MS = 50;
/** Mean time between two calls of one client after the fault phase, in simulated milliseconds. */
const CALM_THINK_MS = 500;
/** The coverage events that errors of client calls count for. */
const EVENTS_BY_ERROR: Partial<Readonly<Record<Code, CoverageEvent>>> = {
  DISK_FULL: "call refused because disks were full",
  DENIED: "call refused because of a wrong tokens file",
};

/**
 * Everything that is simulated in one run: the nodes, clients, network and operator, and the checks
 * on them.
 */
export class World {
  readonly config: RunConfig;
  readonly systemUnderTest: MachinesUnderTest;
  readonly seed: number;
  readonly time: VirtualTime = new VirtualTime();
  readonly hash: RollingHash = new RollingHash();
  readonly coverage: Coverage = new Coverage();
  /** Receives every observable event of the run. */
  readonly observer: Observer;
  readonly lockClaims: LockClaims;
  readonly history: ClientHistory = new ClientHistory();
  readonly network: SimulatedNetwork;
  /** The links between the nodes, unless the run uses sockets (`RunConfig.wire`). */
  readonly peers: MemoryNetwork;
  readonly strayFrames: StrayFrames = new StrayFrames();
  /** The initial nodes, followed by the spare ones. */
  readonly nodes: readonly SimulatedNode[];
  /** The groups, in ascending order of their numbers. The first one is group 1. */
  readonly groups: readonly SimulatedGroup[];
  /** The catalog in the log of group 1. */
  readonly catalog: CatalogChecker;
  /** The placement of the keyed groups; null if operators choose the members of all groups. */
  readonly placement: Placement | null;
  /** Decides which disks the faults may destroy. */
  readonly dataLossGuard: DataLossGuard;
  readonly calls: CallLedger;
  /** The living clients. A dead client is replaced by a new one. */
  readonly clients: SimulatedClient[] = [];
  /**
   * Whether all clocks have stayed within the drift bound so far. Leases rely on that bound, and so
   * do clients that hold locks.
   */
  areClocksWithinDrift = true;
  /** The nodes that must work after healing; empty before healing. */
  calmCore: readonly SimulatedNode[] = [];
  /** Whether the load phase still runs. */
  isLoaded = true;
  violation: Violation | null = null;
  /** Whether faults still strike, that is, healing has not begun. */
  areFaultsActive = true;
  /**
   * The fault that acted last, as an index in the fault schedule. A fault acts when it strikes.
   * Some faults act again later, when an event occurs that they wait for.
   */
  currentFault = 0;
  /** Kills a client process abruptly and starts another one in its place. */
  replaceClient: (client: SimulatedClient) => void = () => undefined;
  /** Records a violation. Only the first one counts; the run ends after the current step. */
  readonly report: Report = (invariant, witness) => {
    this.violation ??= { invariant, witness, atMs: this.time.nowMs };
  };
  readonly shortStacks: ShortStacks = new ShortStacks(this.report, this.coverage);
  readonly relays: RelayLedger = new RelayLedger(this.report);
  /** Fires when a node sends a frame. */
  readonly #framesTrigger = new Trigger<{ readonly sender: SimulatedNode; readonly parts: readonly FramePart[] }>();
  /** Fires when a node's disk begins an operation. */
  readonly #operationsTrigger = new Trigger<{ readonly node: SimulatedNode; readonly operation: DiskOperation }>();
  readonly #momentsTrigger = new Trigger<{ readonly node: SimulatedNode; readonly moment: string }>();
  readonly #loadEnds: (() => void)[] = [];
  #isFormed = false;
  #haveAllLogsBegun = false;
  #callCount = 0;
  #frameCount = 0;

  /**
   * Creates the nodes and starts them.
   *
   * @param clients - the number of clients that run at a time.
   * @param observers - further observers, which must not influence the run.
   * @param checked - whether invariants are checked at every step. Without the checks, one can
   *   measure how much time they take.
   */
  constructor(
    config: RunConfig,
    seed: number,
    systemUnderTest: MachinesUnderTest,
    clients: number,
    observers: readonly Observer[],
    checked: boolean,
  ) {
    this.config = config;
    this.systemUnderTest = systemUnderTest;
    this.seed = seed;
    this.calls = new CallLedger(config.omittedCalls);
    const nodeCount = config.nodes + config.spares;
    const run = createObservedRun(this, nodeCount, clients);
    const forced = new ForcedLocks();
    const zoneOf = (node: number): string => zoneNameOf(config, seed, node);
    this.catalog = new CatalogChecker(checked ? this.report : () => undefined, this.coverage);
    this.placement = hasPlacement(config) ? new Placement(this, zoneOf) : null;
    const segments = checked ? new SegmentReader(CLUSTER) : null;
    const forcesLocks =
      config.lockOperations.includes("force-now") && systemUnderTest.ownMachines.includes(LOCK_MACHINE);
    const mainObservers = forcesLocks ? [this.catalog, forced] : [this.catalog];
    this.groups = Array.from({ length: config.groups }, (_, index) => {
      const group = MAIN_GROUP + index;
      return new SimulatedGroup(this, group, { run, segments, observers: group === MAIN_GROUP ? mainObservers : [] });
    });
    const groupObservers = new Map(this.groups.map(({ id, observer }) => [id, observer]));
    this.observer = combineObservers([combineGroupObservers(groupObservers), ...observers]);
    // If a clock has drifted beyond the bound, clients may wrongly believe that they hold a lock.
    // This is not reported as a violation. The checks of the log still report violations.
    const reportLockViolation: Report = (invariant, witness) => {
      if (this.areClocksWithinDrift) this.report(invariant, witness);
    };
    this.lockClaims = new LockClaims(reportLockViolation, this.coverage, this.observer, forced);
    if (this.checks !== null)
      this.checks.locks.onGrantEnded = (lock, token) => this.lockClaims.checkEndedGrant(lock, token);
    this.observer.runBegan(run);
    this.network = new SimulatedNetwork(this.time, seed, this.hash, this.observer);
    this.peers = memoryNetwork((from, to, bytes, deliver, parts) => {
      const frame = this.frameLeaves(from, to, parts);
      const arrive = (passed: boolean, damage: number): void => {
        if (passed && damage !== INTACT && parts.length > 0) this.#arriveDamaged(from, to, damage, parts, arrive);
        else this.#arrive(frame, from, to, passed, deliver, parts);
      };
      const stray = (): void => arrive(true, INTACT);
      if (config.kinds.includes("leader-outrun")) this.strayFrames.sent(from, to, parts, stray);
      const send = (): void => this.network.sendFrame(from, to, bytes, arrive);
      if (config.kinds.includes("old-frames")) this.strayFrames.remember(from, to, parts, send);
      if (this.strayFrames.passes(from, to, parts)) this.time.after(1, stray);
      else this.strayFrames.sendUnlessWithheld(from, to, parts, send);
    });
    this.nodes = Array.from({ length: nodeCount }, (_, index) => new SimulatedNode(this, index + 1));
    this.dataLossGuard = new DataLossGuard(this);
    for (const { operator } of this.groups) operator.start();
    this.placement?.start();
    for (const node of this.nodes) {
      node.start();
      this.#scheduleNodeCheck(node);
    }
  }

  /** The operator of group 1. */
  get operator(): Operator {
    return this.groups[0]!.operator;
  }

  /** The memberships of group 1. */
  get members(): ActiveMemberships {
    return this.groups[0]!.members;
  }

  /** The checkers of group 1; null if the checks are off. */
  get checks(): Checks | null {
    return this.groups[0]!.checks;
  }

  /** The machines that form the cluster. */
  get initialNodes(): readonly SimulatedNode[] {
    return this.nodes.slice(0, this.config.nodes);
  }

  /** Whether the cluster has formed, that is, every initial machine has begun to serve. */
  get isFormed(): boolean {
    this.#isFormed ||= this.initialNodes.every(({ incarnation }) => incarnation > 0);
    return this.#isFormed;
  }

  /** Whether all groups exist, and their logs say which versions of the state machines are in force. */
  get haveAllLogsBegun(): boolean {
    this.#haveAllLogsBegun ||= this.groups.every(({ id }) =>
      this.nodes.some((node) => (node.replicaOf(id)?.state().versions.size ?? 0) > 0),
    );
    return this.#haveAllLogsBegun;
  }

  /**
   * Calls `run` once, right before a node sends accept messages of a group, unless the returned
   * function is called first.
   *
   * @param carrying - the kind of entry that the accept messages must have; null for any kind.
   */
  whenAccepts(group: number, run: (leader: SimulatedNode) => void, carrying: Entry["kind"] | null = null): () => void {
    const isSuch = (message: PeerMessage): boolean =>
      message.kind === "accept" && (carrying === null || message.entries.some(({ kind }) => kind === carrying));
    return this.whenSends(group, isSuch, run);
  }

  /**
   * Calls `run` once, when a node sends a matching message of a group, unless the returned function
   * is called first.
   */
  whenSends(
    group: number,
    isSuch: (message: PeerMessage, node: SimulatedNode) => boolean,
    run: (node: SimulatedNode, message: PeerMessage) => void,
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

  /**
   * Calls `run` once, when a node's disk begins a matching operation, unless the returned function
   * is called first.
   */
  whenDiskOperates(
    isSuch: (node: SimulatedNode, operation: DiskOperation) => boolean,
    run: (node: SimulatedNode) => void,
  ): () => void {
    const reportHit = this.#hitReporter();
    return this.#operationsTrigger.arm(({ node, operation }) => {
      if (!isSuch(node, operation)) return false;
      reportHit(node);
      run(node);
      return true;
    });
  }

  /** Calls `run` once, when a node reaches a named moment, unless the returned function is called first. */
  whenReached(awaited: string, run: (node: SimulatedNode) => void): () => void {
    const reportHit = this.#hitReporter();
    return this.#momentsTrigger.arm(({ node, moment }) => {
      if (moment !== awaited) return false;
      reportHit(node);
      run(node);
      return true;
    });
  }

  reached(node: number, moment: string): void {
    this.coverage.reach(moment);
    if (this.#momentsTrigger.isArmed) this.#momentsTrigger.fire({ node: this.nodes[node - 1]!, moment });
  }

  /**
   * Returns a function that reports which node the current fault hit. The function may be called
   * long after the fault struck, when an event triggers the effect of the fault.
   */
  #hitReporter(): (node: SimulatedNode) => void {
    const index = this.currentFault;
    return ({ id }) => {
      this.currentFault = index;
      this.observer.faultHit(index, id);
    };
  }

  /** Reports that the disk of a node begins an operation. */
  diskOperates(node: SimulatedNode, operation: DiskOperation): void {
    checkFinalName(node.id, operation, this.report);
    if (this.#operationsTrigger.isArmed) this.#operationsTrigger.fire({ node, operation });
  }

  impurityOf(group: number): Impurity {
    return this.groups[group - MAIN_GROUP]!.impurity;
  }

  /** Returns the number of the next client call, counted over all clients of the run. */
  nextCall(): number {
    return ++this.#callCount;
  }

  /** Reports a frame between nodes right before it is sent, and returns its number. */
  frameLeaves(from: number, to: number, parts: readonly FramePart[]): number {
    const frame = ++this.#frameCount;
    if (this.#framesTrigger.isArmed) this.#framesTrigger.fire({ sender: this.nodes[from - 1]!, parts });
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

  /** Reports that a client's call failed. */
  failed(client: SimulatedClient, error: QuorateError, what: string, group: number = MAIN_GROUP): void {
    this.hash.addText(error.code);
    this.hash.add(client.id);
    const event = EVENTS_BY_ERROR[error.code];
    if (event !== undefined) this.coverage.hit(event);
    // `ShortStacks` checks the commands that the replicas have skipped.
    const wasSkipped = error.message.includes("the command was skipped");
    if (error.outcome === "applied" && !wasSkipped) this.report("X3", `${what}: ${error.message}`);
    this.groups[group - MAIN_GROUP]!.checks?.failed(error, what);
  }

  /**
   * Handles a frame between nodes that has reached its destination, or that was lost (`passed` is
   * false).
   */
  #arrive(
    frame: number,
    from: number,
    to: number,
    passed: boolean,
    deliver: () => void,
    parts: readonly FramePart[],
  ): void {
    const { process } = this.nodes[to - 1]!;
    if (passed && process !== null && process.isRunning) {
      this.observer.frameDelivered(frame, from, to, parts);
      deliver();
      return process.afterDirectStep();
    }
    const lose = (): void => {
      this.observer.frameLost(frame, from, to, parts);
      // `deliver` must be called, because it removes the frame from the sender's queue. The link is
      // cut during the call, so that the receiver does not get the frame.
      this.peers.cut(from, to);
      deliver();
      this.peers.heal(from, to);
    };
    if (!passed || (process === null && this.network.isPowerLost(to))) return lose();
    if (process === null) {
      this.observer.frameLost(frame, from, to, parts);
      return deliver();
    }
    const receive = (): void => {
      this.observer.frameDelivered(frame, from, to, parts);
      deliver();
    };
    process.enter(receive, lose);
  }

  /**
   * Handles a damaged frame. If the receiver cannot decode the frame, the connection breaks. If the
   * receiver could decode it, the simulator assumes that TCP's checksums detect the damage, and
   * sends the undamaged frame again.
   */
  #arriveDamaged(from: number, to: number, damage: number, parts: readonly FramePart[], arrive: Arrive): void {
    const why = refusalOfPeerFrame(from, parts, damage);
    if (why === "") {
      this.time.after(RESEND_MS, () => arrive(true, INTACT));
      return;
    }
    this.hash.addText(why);
    this.coverage.hit("corrupt frame refused");
    this.network.breakConnection(from, to);
    arrive(false, INTACT);
  }

  #scheduleNodeCheck(node: SimulatedNode): void {
    this.time.after(NODE_CHECK_MS, () => {
      if (node.process?.isStopped !== true) node.checkState();
      this.#scheduleNodeCheck(node);
    });
  }

  /** Ends the load phase, so that client programs finish. */
  endLoad(): void {
    this.isLoaded = false;
    for (const end of this.#loadEnds.splice(0)) end();
  }

  /** Calls `run` when the load phase ends. */
  whenLoadEnds(run: () => void): void {
    this.#loadEnds.push(run);
  }

  /**
   * Mean time between two calls of one client, in milliseconds. It is longer after the fault phase,
   * because a low load is enough then.
   */
  get thinkMs(): number {
    return !this.areFaultsActive ? Math.max(this.config.thinkMs, CALM_THINK_MS) : this.config.thinkMs;
  }

  /**
   * Picks a node to which a client may send a request directly: any node during the fault phase,
   * and afterwards a node that must answer.
   */
  anyNode(bits: number): number {
    const nodes = !this.areFaultsActive ? this.calmCore : this.nodes;
    return nodes[bits % nodes.length]!.id;
  }
}
