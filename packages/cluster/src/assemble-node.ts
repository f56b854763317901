import type { QuorateError } from "@quorate/base";
import type { ReplicaReport } from "@quorate/client";
import {
  createHost,
  type GroupReplica,
  type Host,
  initialMembers,
  random48Bits,
  type Replica,
  type ReplicaOptions,
} from "@quorate/log";
import type { MachineFault } from "@quorate/machine";
import { type ClientPort, createClientPort, dialInProcess, type ServedReplica } from "@quorate/net";
import { startStep } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import { connectFrom, type Quorate } from "@quorate/sdk";
import { ActorPasses } from "./actor-passes.ts";
import { type OperatedNode, operatorTopics } from "./groups/operator-topics.ts";
import { reportEviction } from "./groups/evictions.ts";
import { NodeDates } from "./dates/node-dates.ts";
import { NodeDeploys } from "./deploys/node-deploys.ts";
import { NodeRuns } from "./deploys/node-runs.ts";
import { NodeEffects } from "./effects/node-effects.ts";
import { GroupMachines } from "./groups/group-machines.ts";
import { groupTopics } from "./groups/group-topics.ts";
import { KeyedGroups } from "./groups/keyed-groups.ts";
import { SiteReporter } from "./groups/site-reporter.ts";
import { NodeHealth } from "./health/node-health.ts";
import { SlowMachines } from "./health/slow-machines.ts";
import { TimerReport } from "./groups/timer-report.ts";
import { MachineInspection } from "./machine-inspection.ts";
import { NodeEtcd } from "./node-etcd.ts";
import { NodeMembers } from "./node-members.ts";
import { NodePlacement } from "./node-placement.ts";
import { handOverAll } from "./hand-over.ts";
import { addEntry } from "./add-entry.ts";
import { StoppedTimers } from "./groups/stopped-timers.ts";
import { DiskReport } from "./disk-report.ts";
import { HistoryTrimmer } from "./history-trimmer.ts";
import { MachineErrors } from "./machine-errors.ts";
import { hasLeft, memberIncarnation, mustReach } from "./must-reach.ts";
import type { AssembleNodeOptions } from "./node-options.ts";
import { Bugs } from "./runtime/bugs.ts";
import { patientLockRequests } from "./patient-lock-requests.ts";
import { presentWatches } from "./present-watches.ts";
import { createNodeContext, type NodeContext, type NodePart } from "./runtime/node-context.ts";
import { lastRaiseTopics } from "./runtime/last-raise.ts";
import { answerTopics, askThrough } from "./runtime/node-requests.ts";
import { NodeRanges } from "./ranges/node-ranges.ts";
import { adjustLease, reportCheckpointErrors } from "./replica-upkeep.ts";
import { NodeRejoin } from "./standby/node-rejoin.ts";
import { NodeStandby } from "./standby/node-standby.ts";
import { StandbyCheck } from "./standby/standby-check.ts";
import { NodeStops } from "./stops/node-stops.ts";
import { overloadFields } from "./overload-status.ts";
import { statusFields } from "./status-fields.ts";
import { NodeTransactions } from "./transactions/node-transactions.ts";
import { describeWaitReason, findObstacle, watchWaitReason } from "./wait-reason.ts";

/**
 * Default of `ownSessionTtlMs`. If the node dies, another node can get its lock after this time. A
 * shorter lifetime would need more renewals, and each renewal is a write to the log.
 */
const OWN_SESSION_TTL_MS = 30_000;

/**
 * Builds a node from a disk, a transport, a clock and a seed. `createNode` passes real ones, the
 * simulator simulated ones. The node touches none of them before `start`.
 */
export function assembleNode(options: AssembleNodeOptions): AssembledNode {
  return new AssembledNode(options);
}

/** The host with its replicas, the keyed groups, the placement and the client port of one node. */
export class AssembledNode {
  readonly bugs: Bugs;
  readonly machines: GroupMachines;
  readonly keyedGroups: KeyedGroups;
  readonly placement: NodePlacement;
  readonly ranges: NodeRanges;
  readonly transactions: NodeTransactions;
  readonly dates: NodeDates;
  readonly effects: NodeEffects;
  readonly health: NodeHealth;
  readonly timers: TimerReport;
  readonly runs: NodeRuns;
  readonly standby: NodeStandby;
  readonly etcd: NodeEtcd;
  readonly clients: ClientPort;
  readonly #options: AssembleNodeOptions;
  readonly #machineErrors: MachineErrors;
  readonly #slowMachines: SlowMachines;
  readonly #members: NodeMembers;
  readonly #parts: readonly NodePart[];
  readonly #closing = new AbortController();
  #isStopping = false;
  readonly #context: NodeContext;
  readonly #historyTrimmer: HistoryTrimmer;
  #host: Host | null = null;
  #replica: Replica | null = null;
  /** The same replica, but also while the node stops, because it still takes its memory. */
  #opened: GroupReplica | null = null;
  /** The replica of the main group as clients reach it. */
  #served: ServedReplica | null = null;
  /** Reports an error that ends the start; `null` once the node has started. */
  #failStart: ((error: QuorateError) => void) | null = null;
  #ownClientCount = 0;

  constructor(options: AssembleNodeOptions) {
    const { clock, hooks } = options;
    this.#options = options;
    this.bugs = new Bugs(clock, hooks.onBug);
    const context = (this.#context = this.#createContext());
    this.#machineErrors = new MachineErrors(clock, hooks.onError);
    const standbyCheck = this.#createStandbyCheck();
    this.transactions = new NodeTransactions({
      ...context,
      standbyCheck,
      isStandbySet: () => this.keyedGroups.catalog?.standby !== undefined,
      countGroups: () => this.keyedGroups.known?.groups.length ?? 0,
    });
    this.effects = new NodeEffects(context, standbyCheck);
    this.dates = new NodeDates(context);
    const deploys = new NodeDeploys(context);
    const { cpuMs = (): number => 0 } = options;
    this.health = new NodeHealth({ ...context, cpuMs, catalog: () => this.keyedGroups.catalog });
    this.#slowMachines = new SlowMachines(context, { cpuMs, pulse: this.#options.pulse }, options.tracer);
    this.timers = new TimerReport(context);
    const runs = (this.runs = this.#createRuns());
    this.machines = this.#createMachines(deploys);
    this.#historyTrimmer = new HistoryTrimmer(context);
    this.keyedGroups = this.#createKeyedGroups();
    this.#members = this.#createMembers();
    this.placement = this.#createPlacement();
    this.ranges = this.#createRanges();
    const rejoin = this.#createRejoin();
    this.standby = this.#createStandby(rejoin);
    this.etcd = new NodeEtcd(context, options);
    // A request passes the parts in this order. Transactions come first, because the `decide` that they submit must be
    // sampled for its load, and wait for the date, like any other command. Methods run once the date is set, and a
    // `resolve` shares the slot of their outcomes. The parts after that take no requests for replicas.
    this.#parts = [
      patientLockRequests(clock),
      this.transactions,
      this.ranges,
      this.effects,
      this.dates,
      runs,
      this.transactions.heldResolves,
      presentWatches(clock),
      new NodeStops(context),
      this.#members,
      this.placement,
      this.health,
      this.#slowMachines,
      this.standby,
      rejoin,
      standbyCheck,
      deploys,
      this.etcd,
      this.#historyTrimmer,
      new StoppedTimers(context),
      this.timers,
      new MachineInspection(context),
      new ActorPasses(context, options.passSigner, (node) => options.peers.endpoints.has(node)),
      new DiskReport(context, () => this.#host, options.diskBudgetBytes),
    ];
    this.clients = this.#createClientPort();
  }

  /** `null` until `start` is called. */
  get host(): Host | null {
    return this.#host;
  }

  /** The replica of the main group; `null` while the node starts, and once it stops. */
  get replica(): Replica | null {
    return this.#replica;
  }

  /** See `Composite.weighKeyPages`. Only the main group has machines without rooms. */
  get keyPageBytes(): number {
    return this.#opened?.keyPageBytes ?? 0;
  }

  /**
   * Opens the replicas. Resolves with that of the main group once the cluster is formed and the
   * replicas serve (see `createNode`). After an error, nothing is left running.
   */
  async start(): Promise<Replica> {
    const { leaseMs, hooks } = this.#options;
    const waiting = watchWaitReason(
      this.#context,
      () => this.waitsFor(),
      (what, isNew) => hooks.onWaiting?.(what, isNew),
    );
    let replica: Replica;
    try {
      replica = await this.#openReplicas();
    } catch (error) {
      this.#replica = null;
      await this.keyedGroups.close();
      await this.close();
      throw error;
    } finally {
      this.#failStart = null;
      void waiting.stop();
    }
    for (const part of this.#parts) part.start?.(this.#host!, replica);
    if (leaseMs !== undefined) adjustLease(this.#context, replica, leaseMs);
    reportCheckpointErrors(this.#context, replica, hooks.onError);
    return replica;
  }

  /** The first half of an orderly stop: gives up the controller's lock, and the leadership of all groups. */
  async handOver(): Promise<void> {
    const { id, clock, hostLimits } = this.#options;
    this.#isStopping = true;
    await Promise.all(this.#parts.map(async (part) => part.handOver?.()));
    await this.keyedGroups.close();
    await handOverAll(clock, id, this.#replicas, hostLimits.protocol.electionTimeoutMs);
  }

  /** The second half: closes the connections and the log, and releases the data folder. */
  async close(): Promise<void> {
    const host = this.#host;
    const replicas = this.#replicas;
    this.#replica = null;
    this.#closing.abort();
    void this.#context.client.close();
    const closing = this.#parts.map(async (part) => part.close?.());
    this.clients.close();
    await new Promise<void>((resolve) => (host === null ? resolve() : host.close(() => resolve())));
    await Promise.all(closing);
    const checkpointError = replicas.map((replica) => replica.state().checkpointError).find(Boolean) ?? null;
    if (checkpointError !== null) this.#options.hooks.onError(checkpointError);
  }

  /** Returns the status of the node and, unless `replica` is null, of that replica. */
  status(replica: Replica | null = this.#replica): ReplicaReport {
    const ofParts = merge(this.#parts.map((part) => part.status?.()));
    const replicas = replica === null ? [] : [replica, ...this.keyedGroups.replicas];
    const fields = {
      ...this.#options.hooks.moreStatus?.(),
      ...this.keyedGroups.status(),
      ...ofParts,
      ...overloadFields(replicas, this.clients, ofParts, this.#host?.status()),
      clusterId: this.#host?.status().state === "formed" ? this.#host.timelines!.clusterId.toString(16) : "",
      ...(this.bugs.count === 0 ? {} : { bugs: this.bugs.count, bug: this.bugs.last }),
    };
    return statusFields(this.#options, this.#host, replica, fields, this.#machineErrors, this.keyedGroups);
  }

  /**
   * Returns a client for calls of the node itself. It is connected to the client port in the same
   * process, without a network, so it needs neither a token nor a certificate. The node passes the
   * calls on to the leader.
   */
  connectInProcess(sessionTtlMs: number = this.#options.ownSessionTtlMs ?? OWN_SESSION_TTL_MS): Quorate {
    const { cluster, id, peers, clock, hooks } = this.#options;
    const dial = dialInProcess({ clock, cluster, port: this.clients });
    const createDial = (): typeof dial => hooks.wrapOwnDial?.(dial) ?? dial;
    const purpose = `own client ${++this.#ownClientCount}`;
    const seed = random48Bits(this.#options.seed, purpose);
    const idSeed = random48Bits(this.#options.idSeed ?? this.#options.seed, purpose);
    return connectFrom(
      { clock, createDial, seed, idSeed, owner: `node ${id}`, staysAtOneNode: true },
      { endpoints: [peers.endpoints.get(id)!], sessionTtlMs },
    );
  }

  /** Describes why the node does not serve yet. */
  waitsFor(): string {
    return describeWaitReason(this.#host, this.#options.join);
  }

  /** Describes why a node that has started cannot serve all requests now; empty if it can. */
  whyNotReady(): string {
    return this.health.whyNotReady || this.runs.health.whyNotReady || this.keyedGroups.whyNotReady;
  }

  /** Whether its start waits for other nodes or for the system. */
  isBlocked(): boolean {
    return this.#host !== null && findObstacle(this.#host, this.#options.join) !== null;
  }

  /** See `PeerTransportOptions.incarnation`. */
  incarnation(): number {
    return this.#host?.status().incarnation ?? 0;
  }

  /** See `PeerTransportOptions.isMember`. */
  mustReach(node: number): boolean {
    return mustReach(node, this.#replica, this.keyedGroups.replicas);
  }

  /** See `PeerTransportOptions.hasLeft`. */
  hasLeft(node: number): boolean | null {
    return hasLeft(node, this.#replica, this.keyedGroups.replicas);
  }

  /** See `PeerTransportOptions.memberIncarnation`. */
  memberIncarnation(node: number): number {
    return memberIncarnation(node, this.#replica);
  }

  /** The open replicas of all groups. */
  get #replicas(): readonly Replica[] {
    return this.#replica === null ? [] : [this.#replica, ...this.keyedGroups.replicas];
  }

  #findReplica(group: number): ServedReplica | null {
    if (group !== MAIN_GROUP) return this.keyedGroups.find(group);
    return this.#replica === null ? null : this.#served;
  }

  #createContext(): NodeContext {
    const { id, clock, seed, machines, hooks } = this.#options;
    return createNodeContext({
      node: id,
      clock,
      seed,
      bugs: this.bugs,
      warn: (kind, what) => hooks.onWarning?.(kind, what),
      signal: this.#closing.signal,
      machines,
      replicas: () => this.#replicas,
      mainReplica: () => this.#replica,
      ask: askThrough(clock, () => this.clients),
      connect: () => this.connectInProcess(),
    });
  }

  #createClientPort(): ClientPort {
    const { cluster, id, peers, clock, seed, portLimits, hooks } = this.#options;
    const { relayObserver: observer } = hooks;
    const operations: Pick<OperatedNode, "status" | "changeMembers"> = {
      status: () => this.status(),
      changeMembers: (change, done) => this.#members.change(change, done),
    };
    const ofOperators = operatorTopics({
      ...operations,
      // `quorate member remove` leaves the keyed groups to `quorate node remove`, and says so.
      changeMembers: (change, done) =>
        change.action === "remove" ? this.#members.changeMainGroup(change, done) : this.#members.change(change, done),
      replica: () => this.#findReplica(MAIN_GROUP),
    });
    const topics = merge([
      groupTopics(this.keyedGroups),
      ofOperators,
      lastRaiseTopics(this.#context.client),
      ...this.#parts.map((part) => part.topics),
    ]);
    const sites = new SiteReporter({ clock, catalog: () => this.keyedGroups.catalog, replicas: () => this.#replicas });
    return createClientPort({
      cluster,
      node: id,
      endpoints: peers.endpoints,
      replica: (group) => this.#findReplica(group),
      whyStopped: (group) => this.keyedGroups.findLack(group),
      leaders: () => this.#host?.leaders() ?? new Map(),
      clusterId: () => this.#host?.timelines?.clusterId ?? 0,
      timeline: () => this.standby.timelineForClients(),
      sites: (leaders) => sites.report(leaders),
      relays: { carrier: () => this.#host, seed, ...(observer === undefined ? {} : { observer }) },
      ...operations,
      answerNodeRequest: answerTopics(topics, this.bugs),
      clock,
      limits: portLimits,
    });
  }

  readonly #onFault = (group: number, fault: MachineFault): void => {
    this.#options.hooks.onMachineFault?.(group, fault);
    this.#machineErrors.add(group, fault);
  };

  #createRuns(): NodeRuns {
    const { id, clock, runnerLimits: limits = {}, hostLimits } = this.#options;
    const handOver = (replicas: readonly Replica[]): Promise<void> => {
      this.health.avoidLeading("it could not run the application");
      return handOverAll(clock, id, replicas, hostLimits.protocol.electionTimeoutMs);
    };
    return new NodeRuns({ ...this.#context, limits, onFault: this.#onFault, handOver });
  }

  #createMachines(deploys: NodeDeploys): GroupMachines {
    const { runs } = this;
    return new GroupMachines({
      ...this.#options,
      seed: this.#options.hashSeed ?? random48Bits(this.#options.seed, "idempotency keys"),
      tracer: this.#slowMachines.tracer,
      leadsMainGroup: () => this.#replica !== null && this.#replica.state().openBallot !== 0,
      onEffects: (group) => this.effects.wake(group),
      appNode: {
        onChange: () => [deploys, runs].forEach((part) => part.wake()),
        onTimer: (group, dateMs) => runs.onTimer(group, dateMs),
        read: (group, read) => runs.read(group, read),
        tryToLoad: (code) => runs.tryToLoad(code),
      },
      onUnfinished: (group) => this.transactions.noteUnfinished(group),
      onEvicted: (group, sessions) => reportEviction(this.#context, group, sessions),
      onFault: this.#onFault,
    });
  }

  #createKeyedGroups(): KeyedGroups {
    const { disk, zone, site, upgradesAutomatically, groups = null, hooks } = this.#options;
    return new KeyedGroups({
      ...this.#context,
      disk,
      zone,
      site,
      groupCount: groups,
      machines: this.machines,
      upgradesAutomatically,
      beforeOpen: (options) => this.#completeOptions(options),
      observe: (replica) => this.#serve(replica),
      report: hooks.onGroupFailed,
    });
  }

  #serve(replica: Replica): ServedReplica {
    const served = this.#options.hooks.serve(replica);
    return this.#parts.reduceRight((inner, part) => {
      const outer = part.serve?.(replica, inner) ?? inner;
      const skipsPart =
        outer.submit !== inner.submit && outer.submitRun !== undefined && outer.submitRun === inner.submitRun;
      if (skipsPart) throw new Error("runs would pass a part of the node that sees all other commands");
      return outer;
    }, served);
  }

  #completeOptions(options: ReplicaOptions): ReplicaOptions {
    const { skippedSteps = [], trustedGroups = [], hooks } = this.#options;
    // No closure may capture `options`: its machine may become the state, which a snapshot must be able to free.
    const { group } = options;
    return hooks.beforeOpen({
      ...options,
      skippedSteps: skippedSteps.filter((step) => step.group === group).map(({ slot, index }) => ({ slot, index })),
      isTrusted: trustedGroups.includes(group),
      onProblem: hooks.onError,
      onMarkRequested: () => this.standby.wake(),
    });
  }

  #createStandbyCheck(): StandbyCheck {
    return new StandbyCheck({
      clock: this.#options.clock,
      ask: this.#context.ask,
      findLeader: (group) => this.#host?.leaders().get(group),
      findReplica: (group) => this.#replicas.find((replica) => replica.group === group),
    });
  }

  #createRejoin(): NodeRejoin {
    const { disk, site, autoRejoin = false } = this.#options;
    return new NodeRejoin({
      ...this.#context,
      disk,
      autoRejoin,
      hasSite: site !== undefined,
      catalog: () => this.keyedGroups.catalog,
    });
  }

  #createStandby({ forcedNote }: NodeRejoin): NodeStandby {
    const { cluster, site, peers, connectArbiter } = this.#options;
    return new NodeStandby({
      ...this.#context,
      cluster,
      hasSite: site !== undefined,
      catalog: () => this.keyedGroups.catalog,
      forcedNote,
      connectArbiter,
      endpoints: () => [...peers.endpoints.values()],
      openGroup: (group) => this.keyedGroups.openUnknown(group),
    });
  }

  #createRanges(): NodeRanges {
    const { rangeLimits = {}, busyMs = (): number => 0 } = this.#options;
    return new NodeRanges({
      ...this.#context,
      limits: rangeLimits,
      hasChosenGroups: (this.#options.groups ?? null) !== null,
      repairAfterMs: this.#options.repairAfterMs,
      groups: this.keyedGroups,
      definitions: this.machines.definitions,
      transactions: this.transactions,
      busyMs,
    });
  }

  #createMembers(): NodeMembers {
    const { peers } = this.#options;
    const hasKeyedGroups = (): boolean => this.keyedGroups.known !== null;
    return new NodeMembers({ ...this.#context, peers: () => peers.status(), hasKeyedGroups });
  }

  #createPlacement(): NodePlacement {
    const { repairAfterMs, hooks } = this.#options;
    return new NodePlacement(this.#context, {
      machines: this.machines.composeMainGroup().machines,
      repairAfterMs,
      catalog: () => this.keyedGroups.currentCatalog,
      startStep: hooks.startStep ?? startStep,
    });
  }

  /** Resolves with the replica of the main group once all replicas serve. */
  #openReplicas(): Promise<Replica> {
    return new Promise((resolve, reject) => {
      this.#failStart = reject;
      const host = this.#createHost();
      this.#host = host;
      this.keyedGroups.begin(host);
      const { leaseMs, upgradesAutomatically } = this.#options;
      const options = {
        group: MAIN_GROUP,
        machine: this.machines.composeMainGroup(),
        members: initialMembers([], leaseMs),
        upgradesAutomatically,
      };
      host.open(this.#completeOptions(options), (error, replica) => {
        if (error !== null) return reject(error);
        this.#replica = replica;
        this.#opened = replica as GroupReplica;
        this.#served = this.#serve(replica);
        this.keyedGroups
          .start(replica)
          .then(() => this.placement.requireMachines(host, this.#options.join === true))
          .then(() => resolve(replica), reject);
      });
    });
  }

  #createHost(): Host {
    const { cluster, id, initialNodes, join, disk, transport, clock, seed, nodeJs, hostLimits, hooks } = this.#options;
    transport.onSlowFrame?.((node) => this.clients.noteSlowFrame?.(node));
    return (hooks.createHost ?? createHost)({
      cluster,
      id,
      initialNodes,
      join,
      autoRejoin: this.#options.autoRejoin === true,
      disk,
      diskBudgetBytes: this.#options.diskBudgetBytes,
      transport,
      clock,
      seed,
      ...hostLimits,
      ...(nodeJs === undefined ? {} : { nodeJs }),
      isStopping: () => this.#isStopping,
      onReplayUnchecked: (what) => hooks.onWarning?.("replay-unchecked", what),
      onRelay: (from, message) => this.clients.receiveRelay(from.node, message),
      onUnknownGroup: (group) => this.keyedGroups.openUnknown(group),
      onHistoryTooLong: (group, history, bytesMax) => void this.#historyTrimmer.trim(group, history, bytesMax),
      onHistoryTooLarge: (group, history, bytesMax) =>
        void this.#historyTrimmer.trim(group, history, bytesMax, "memory"),
      onEntryNeeded: (group) => void addEntry(this.#context, group),
      onFailed: (error) => (this.#failStart ?? hooks.onFailed)(error),
    });
  }
}

function merge<T>(records: readonly (Readonly<Record<string, T>> | undefined)[]): Readonly<Record<string, T>> {
  return Object.fromEntries(records.flatMap((record) => Object.entries(record ?? {})));
}
