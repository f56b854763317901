import type { QuorateError } from "@quorate/base";
import type { ReplicaReport } from "@quorate/client";
import {
  type AssembledNode,
  assembleNode,
  type ClusterMembers,
  createClusterMembers,
  type LocalNode,
  type NodeHooks,
} from "@quorate/cluster";
import { isRejoinStep, type Replica } from "@quorate/log";
import { createDescriptorReserve, createNodeClock, createNodeDisk, type DescriptorReserve } from "@quorate/log/node";
import { NET_LIMITS } from "@quorate/net";
import {
  createPeerTransport,
  listen,
  type Listener,
  type ListenOptions,
  type NodePeerTransport,
} from "@quorate/net/node";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { parseHostAndPort, type Quorate } from "@quorate/sdk";
import { computeFileBudget, computeRowFilesMax, connectionLimits, describeLowFileLimit } from "./connection-limits.ts";
import { type EtcdListener, listenForEtcd } from "./etcd-listener.ts";
import { guardCallback } from "./guard-callback.ts";
import { checkReadiness, type HealthContext, type Readiness } from "./http/health.ts";
import { LockApi } from "./http/locks/lock-api.ts";
import { createNodePages } from "./http/node-pages.ts";
import type { HttpHandler } from "./http/pages.ts";
import { entryDescriber } from "./live/describe-entry.ts";
import { LogTrace } from "./live/log-trace.ts";
import { MemoryGuard } from "./memory-guard.ts";
import { createMemoryMeter } from "./memory-meter.ts";
import type { AcceptOwnClient } from "./node-client.ts";
import { WRITING_MEMORY_BYTES_MIN } from "./node-limits.ts";
import type { NodeOptions } from "./node-options.ts";
import type { NodeSettings } from "./node-settings.ts";
import { bothObservers } from "./observe/both-observers.ts";
import { createEventReporter } from "./observe/event-reporter.ts";
import type { MetricSources } from "./observe/metrics.ts";
import { Observation } from "./observe/observation.ts";
import { withCopiedResults } from "./copied-results.ts";
import { trackLeadership } from "./on-leader.ts";
import { printLine, printNodeError } from "./print-error.ts";
import { randomSeed } from "./random-seed.ts";
import { accessOfPages } from "./security/deploy-rights.ts";
import { EtcdAdmission } from "./security/etcd-admission.ts";
import { NodeSecurity, type TokenSource } from "./security/node-security.ts";
import { AddressesFile } from "./saved-addresses.ts";
import { streamBackup } from "./snapshot/stream-backup.ts";
import { WATCHDOG_PULSE, watchSteps } from "./step-watchdog.ts";
import { measureThreadPool } from "./thread-pool.ts";
import { UnreachablePeers } from "./unreachable-peers.ts";
import { connectToArbiter } from "./connect.ts";

/** Number of heartbeats that a leader sends within one election timeout. */
const HEARTBEATS_PER_TIMEOUT = 6;
/** Reads of rows leave these threads of Node's pool alone. Otherwise, slow reads would delay the writes of all groups. */
const THREADS_OF_LOG = 2;

/**
 * Runs an assembled node in this process: gives it a real disk and real links to other nodes, and adds
 * the listener, security, events, metrics and HTTP pages.
 */
export class NodeParts {
  readonly #options: NodeOptions;
  readonly #settings: NodeSettings;
  readonly #startedMs = performance.now();
  readonly #clock = createNodeClock();
  readonly #seed = randomSeed();
  readonly #ownWork = new AbortController();
  readonly #pool = measureThreadPool();
  readonly #onError: (error: QuorateError) => void;
  readonly #security: NodeSecurity;
  readonly #descriptors: DescriptorReserve;
  readonly #observation: Observation;
  readonly #trace: LogTrace;
  readonly #transport: NodePeerTransport;
  readonly #node: AssembledNode;
  readonly #lockApi: LockApi;
  /** `null` until the port is open. */
  #memory: MemoryGuard | null = null;
  #stopMemoryChecks: () => void = () => undefined;
  #listener: Listener | null = null;
  #unreachable: UnreachablePeers | null = null;
  #etcd: EtcdListener | null = null;
  readonly #addressesFile: AddressesFile;

  /** @throws QuorateError `BAD_OPTION` if the files with certificates or tokens cannot be used. */
  constructor(options: NodeOptions, settings: NodeSettings, readTokens: TokenSource) {
    this.#options = options;
    this.#settings = settings;
    const { onError = printNodeError } = options;
    this.#onError = guardCallback("onError", onError, ({ message }) => message);
    this.#security = new NodeSecurity(
      options,
      readTokens,
      (error) => this.#report(error),
      () => this.#transport.endpoints.size,
    );
    this.#descriptors = createDescriptorReserve();
    const disk = createNodeDisk(options.data, this.#descriptors);
    this.#observation = new Observation(options.id, disk, createEventReporter(options));
    this.#addressesFile = new AddressesFile(options.data);
    this.#transport = this.#createTransport();
    this.#node = this.#assemble();
    this.#lockApi = this.#createLockApi();
    this.#trace = new LogTrace(entryDescriber(this.#node.machines.definitions));
  }

  /**
   * Opens the port, and then the replicas. Resolves once the cluster is formed and the replicas
   * serve (see `createNode`). After an error, nothing is left running.
   */
  async start(): Promise<{ readonly endpoint: string; readonly replica: Replica; readonly usersReplica: Replica }> {
    // The constructor and the steps below run cold code. Together, they would hold the event loop for about 100 ms.
    await new Promise<void>((resolve) => this.#clock.endOfTurn(resolve));
    const listener = await this.#listen();
    this.#listener = listener;
    this.#etcd = await this.#listenForEtcd();
    this.#security.reloadOnChange(listener, this.#etcd?.port);
    this.#warnOfFewResources();
    this.#guardMemory();
    this.#watchPeers(listener);
    const started = this.#node.start();
    this.#pollNode();
    let replica: Replica;
    try {
      replica = await started;
    } catch (error) {
      if (isRejoinStep(error)) this.#observation.emit({ kind: "rejoin", what: error.message });
      this.#observation.stop();
      await this.#release();
      throw error;
    }
    const { endpoint } = listener;
    const startMs = Math.round(performance.now() - this.#startedMs);
    this.#observation.emit({ kind: "started", endpoint, data: this.#options.data, startMs });
    this.#observation.reportStartProblems(this.#node.host!, replica, endpoint);
    // `onLeader` finds the node by this very object.
    const usersReplica = withCopiedResults(replica);
    trackLeadership(usersReplica, this.#options.id, this.#ownWork.signal, (error) => this.#report(error));
    return { endpoint, replica, usersReplica };
  }

  /** Returns the status of the node and, unless `replica` is null, of that replica. */
  status(replica: Replica | null): ReplicaReport {
    return this.#node.status(replica);
  }

  localNode(replica: Replica): LocalNode {
    const { machines = [] } = this.#options;
    return { clock: this.#clock, replica, machines, onError: (error) => this.#report(error) };
  }

  /** The node's client has the rights of the node's certificate, if there is one. */
  readonly acceptOwnClient: AcceptOwnClient = (make) => {
    const { cluster, id, tls } = this.#options;
    this.#listener!.acceptInProcess!(make, tls === undefined ? null : { cluster, node: id });
  };

  cutOff(isCutOff: boolean): void {
    this.#transport.cutOff(isCutOff);
  }

  async ready(): Promise<Readiness> {
    if (!this.#ownWork.signal.aborted) return checkReadiness(this.#healthContext());
    return { isReady: false, reason: this.#node.host?.status().error?.code ?? "stops" };
  }

  createMembers(quorate: Quorate): ClusterMembers {
    const { signal: ended } = this.#ownWork;
    return createClusterMembers({ quorate, self: this.#options.id, clock: this.#clock, ended, warn: printLine });
  }

  /** Aborts the work of `onLeader`, and the calls of `members`. */
  endOwnWork(): void {
    this.#ownWork.abort();
  }

  async close(): Promise<void> {
    if (this.#node.replica !== null) this.#observation.emit({ kind: "stopping" });
    this.#etcd?.port.turnAway();
    await this.#lockApi.stop();
    await this.#node.handOver();
    this.#observation.stop();
    await this.#node.close();
    await this.#release();
    this.#observation.emit({ kind: "stopped" });
  }

  #warnOfFewResources(): void {
    const warn = (what: string): void => this.#observation.emit({ kind: "few-resources", what });
    const { threads, wanted } = this.#pool;
    if (threads < wanted)
      warn(
        `Node's thread pool has ${threads} threads instead of ${wanted}, because a module that was loaded earlier has started it. That slows reads from disk. Set UV_THREADPOOL_SIZE=${wanted} in the environment before the process starts`,
      );
    const { memoryBytesMax } = this.#settings.limits;
    if (memoryBytesMax > 0 && memoryBytesMax < WRITING_MEMORY_BYTES_MIN)
      warn(`limit memoryBytesMax: with ${memoryBytesMax} bytes, the node will only serve reads. Its unit is bytes`);
    const lowFileLimit = describeLowFileLimit(this.#settings.limits);
    if (lowFileLimit !== "") warn(lowFileLimit);
  }

  #guardMemory(): void {
    const { memoryBytesMax } = this.#settings.limits;
    const emit = this.#observation.emit.bind(this.#observation);
    const { machines = [] } = this.#options;
    this.#memory = new MemoryGuard(createMemoryMeter(), memoryBytesMax, machines, emit, () => this.#node.keyPageBytes);
    this.#stopMemoryChecks = this.#memory.start(this.#clock);
    this.#observation.disk.onWrite = this.#memory.wake.bind(this.#memory);
  }

  #watchPeers(listener: Listener): void {
    this.#unreachable = new UnreachablePeers({
      id: this.#options.id,
      clock: this.#clock,
      transport: this.#transport,
      listener,
      emit: (event) => this.#observation.emit(event),
      lacksLeader: () => this.#node.replica?.state().leader === 0,
      warn: this.#options.onEvent === undefined ? printLine : (): void => undefined,
    });
    this.#unreachable.start();
  }

  async #release(): Promise<void> {
    await this.#lockApi.stop();
    this.#unreachable?.stop();
    this.#stopMemoryChecks();
    this.#security.close();
    await this.#addressesFile.close();
    await new Promise<void>((resolve) => this.#listener!.close(resolve));
    await this.#etcd?.port.close();
    this.#descriptors.close();
  }

  #report(error: QuorateError): void {
    this.#observation.emit({ kind: "error", error });
    this.#onError(error);
  }

  #counters(): Readonly<Record<string, number>> {
    const ofEtcd = Object.entries(this.#etcd?.port.counters() ?? {});
    return {
      ...this.#listener?.counters(),
      ...Object.fromEntries(ofEtcd.map(([name, count]) => [`${name}-etcd`, count])),
      ...this.#transport.counters(),
      ...this.#node.clients.counters(),
      ...(this.#addressesFile.error === "" ? {} : { "addresses-not-saved": 1 }),
    };
  }

  #createTransport(): NodePeerTransport {
    const { cluster, id } = this.#options;
    const { tls } = this.#security;
    return createPeerTransport({
      cluster,
      node: id,
      incarnation: () => this.#node.incarnation(),
      peers: this.#settings.endpoints,
      savedAddresses: this.#addressesFile.read(),
      isMember: (node) => this.#node.mustReach(node),
      hasLeft: (node) => this.#node.hasLeft(node),
      memberIncarnation: (node) => this.#node.memberIncarnation(node),
      saveAddresses: (addresses) => this.#addressesFile.save(addresses),
      clock: this.#clock,
      seed: this.#seed,
      refusesOldPeers: true,
      ...(tls === undefined ? {} : { tls }),
    });
  }

  #assemble(): AssembledNode {
    const { cluster, id, join = false, machines = [], skippedRequests = [], upgrades } = this.#options;
    const { site, groups, leaseMs, repairAfterMs, skippedSteps, trustedGroups } = this.#options;
    const { initialNodes, zone, limits, electionTimeoutMs } = this.#settings;
    const protocol = { ...ENGINE_DEFAULTS, electionTimeoutMs, heartbeatMs: electionTimeoutMs / HEARTBEATS_PER_TIMEOUT };
    const { arbiterTls: tls, arbiterToken: token } = this.#options;
    const isMemoryFull = (): boolean => this.#memory?.level === "full";
    const dataBytesMax = (usedBytes: number): number => this.#memory?.dataBytesMax(usedBytes) ?? Infinity;
    const memoryShortage = (): MemoryGuard["shortage"] => this.#memory?.shortage ?? "none";
    const memory = {
      isMemoryFull,
      memoryShortage,
      dataBytesMax,
      blockReadsMax: Math.max(1, this.#pool.threads - THREADS_OF_LOG),
    };
    const hostLimits = {
      limits,
      walLimits: limits,
      snapshotLimits: limits,
      protocol,
      ...memory,
      openRowFilesMax: computeRowFilesMax(this.#settings.limits),
    };
    return assembleNode({
      disk: this.#observation.disk,
      transport: this.#observation.observeTransport(this.#transport),
      peers: this.#transport,
      clock: this.#clock,
      seed: this.#seed,
      idSeed: randomSeed(),
      hashSeed: randomSeed(),
      cluster,
      id,
      pid: process.pid,
      // Builds of one version differ in this global, which a machine may use.
      nodeJs: process.versions.node + ("Temporal" in globalThis ? "" : " without Temporal"),
      initialNodes,
      join,
      autoRejoin: this.#options.autoRejoin,
      diskBudgetBytes: this.#options.diskBudgetBytes,
      zone,
      site,
      connectArbiter: (options) =>
        connectToArbiter({
          ...options,
          ...(tls === undefined ? {} : { tls }),
          ...(token === undefined ? {} : { token }),
          onWarning: (what) => this.#observation.emit({ kind: "nodes-differ", what: `at the arbiter, ${what}` }),
        }),
      passSigner: this.#security.access?.passSigner,
      etcdUrl: this.#options.etcd === undefined ? undefined : () => this.#etcd?.url ?? "",
      machines,
      skippedRequests,
      skippedSteps,
      trustedGroups,
      tracer: machines.length === 0 ? undefined : watchSteps(id, (error) => this.#report(error)),
      groups,
      leaseMs,
      repairAfterMs,
      upgradesAutomatically: upgrades !== "manual",
      hostLimits,
      rangeLimits: limits,
      runnerLimits: limits,
      busyMs: () => performance.eventLoopUtilization().active,
      cpuMs: measureCpuMs,
      pulse: WATCHDOG_PULSE,
      portLimits: connectionLimits(this.#options, this.#settings),
      hooks: this.#createHooks(),
    });
  }

  #createHooks(): NodeHooks {
    const { id, onWaiting, onFailed = printNodeError } = this.#options;
    const observation = this.#observation;
    let lastWhat = "";
    // The errors of a peer may alternate, as timeouts and `EHOSTUNREACH` do.
    const seen = new Set<string>();
    return {
      beforeOpen: (options) =>
        options.group === MAIN_GROUP ? { ...options, observer: bothObservers(observation, this.#trace) } : options,
      serve: (replica) =>
        observation.requests.observe(replica, replica.group === MAIN_GROUP ? observation.stages : null),
      onFailed: (error) => {
        observation.emit({ kind: "failed", error });
        this.endOwnWork();
        onFailed(error);
      },
      onGroupFailed: (error) => this.#report(error),
      onError: (error) => this.#report(error),
      onBug: (bug) => this.#report(bug),
      onWarning: (kind, what) => observation.emit({ kind, what }),
      onWaiting: (reason) => {
        const unreachable = this.#node.isBlocked() ? this.#unreachable!.describeAll() : [];
        const what = [reason, ...unreachable, ...this.#describeUnresolvedPeers()].join("; ");
        const isNew = what !== lastWhat;
        lastWhat = what;
        if (isNew) observation.emit({ kind: "waiting", what, isBlocked: this.#node.isBlocked() });
        if (onWaiting !== undefined) onWaiting(what);
        else if (!seen.has(what)) printLine(`node ${id} does not serve yet: it ${what}`);
        seen.add(what);
      },
      moreStatus: () => ({
        ...this.#counters(),
        ...this.#memory?.status(),
        ...(this.#etcd === null ? {} : { etcdClients: this.#etcd.port.connectionCount }),
        ...this.#unreachable?.status(),
        unresolvedPeers: this.#describeUnresolvedPeers().join("\n"),
      }),
    };
  }

  #describeUnresolvedPeers(): readonly string[] {
    const unresolved = this.#transport.status().filter(({ isUnresolved }) => isUnresolved === true);
    return unresolved.map(({ node, why }) => `cannot connect to node ${node}: ${why}`);
  }

  #pollNode(): void {
    const { host } = this.#node;
    // The host has refused its options, so the start fails.
    if (host === null) return;
    this.#observation.start({
      clock: this.#clock,
      host,
      replica: () => this.#node.replica,
      transport: this.#transport,
      counters: () => this.#counters(),
      certificateEndsMs: () => this.#security.certificateEndsMs(),
    });
  }

  #listen(): Promise<Listener> {
    const { insecure } = this.#options;
    const { origins } = this.#settings;
    const { tls, access } = this.#security;
    const listenOptions: ListenOptions = {
      ...parseHostAndPort(this.#settings.address),
      peers: this.#transport,
      clients: this.#node.clients,
      http: this.#lockApi.before(this.#pages()),
      hasDescriptors: () => this.#descriptors.refill(),
      files: computeFileBudget(this.#settings.limits),
      limits: connectionLimits(this.#options, this.#settings),
      ...(tls === undefined ? {} : { tls: tls() }),
      ...(access === undefined ? {} : { access }),
      ...(this.#options.allowDeploy === true ? { pageAccess: accessOfPages(access) } : {}),
      ...(insecure === undefined ? {} : { insecure }),
      origins,
    };
    return new Promise((resolve, reject) =>
      listen(listenOptions, (error, listener) => {
        if (error === null) return resolve(listener);
        this.#descriptors.close();
        reject(error);
      }),
    );
  }

  async #listenForEtcd(): Promise<EtcdListener | null> {
    const { cluster, id, tls, tokens } = this.#options;
    const warn = (what: string): void => this.#observation.emit({ kind: "certificate-refused", what });
    const admission = new EtcdAdmission(this.#security, tokens !== undefined, warn);
    // The caller is an administrator, by its token, or else by a certificate. Then the node has one too.
    const credentialsFor = (token: string): object =>
      tls !== undefined ? { tls } : tokens !== undefined ? { token } : {};
    try {
      return await listenForEtcd(this.#options, this.#settings.endpoints.get(id)!, {
        tls: this.#security.etcdCertificates?.tls,
        identify: (socket) => admission.identify(socket),
        onHandshakeFailed: (error) => admission.noteFailedHandshake(error),
        backUp: (token, write) =>
          streamBackup(
            { cluster, endpoints: [...this.#transport.endpoints.values()], ...credentialsFor(token) },
            write,
          ),
        origins: this.#settings.origins,
        limits: { ...NET_LIMITS, ...connectionLimits(this.#options, this.#settings) },
        hasDescriptors: () => this.#descriptors.refill(),
        face: () => this.#node.etcd.face,
      });
    } catch (error) {
      await this.#release();
      throw error;
    }
  }

  #healthContext(): HealthContext {
    return {
      host: () => this.#node.host,
      replica: () => this.#node.replica,
      waitsFor: () => this.#node.waitsFor(),
      groupObstacle: () => this.#node.whyNotReady(),
      hasCaughtUp: () => this.#node.placement.hasCaughtUp(),
      lacksMachine: () => this.#node.placement.lacksMachine,
    };
  }

  #createLockApi(): LockApi {
    const node = this.#node;
    return new LockApi({
      clock: this.#clock,
      access: this.#security.access,
      endpoints: this.#transport.endpoints,
      origins: this.#settings.origins,
      limits: { ...NET_LIMITS, ...connectionLimits(this.#options, this.#settings) },
      waitsFor: () => (node.replica === null ? node.waitsFor() : ""),
      connect: (sessionTtlMs) => node.connectInProcess(sessionTtlMs),
      triage: (error) => node.bugs.triage("locks over HTTP", error),
    });
  }

  #pages(): HttpHandler {
    return createNodePages({
      options: this.#options,
      endpoints: this.#transport.endpoints,
      trace: this.#trace,
      ...this.#healthContext(),
      status: () => this.status(this.#node.replica),
      replicas: () => this.#node.placement.liveReplicas(),
      ranges: () => this.#node.ranges.live(),
      metrics: () => this.#metricSources(),
      mayRead: (permissions, request) => this.#security.mayRead(permissions, request),
    });
  }

  #metricSources(): Omit<MetricSources, "state" | "jobs"> | null {
    if (this.#node.host === null) return null;
    return {
      observation: this.#observation,
      host: this.#node.host,
      replica: this.#node.replica,
      transport: this.#transport,
      clients: this.#node.clients,
      etcd: { connections: this.#etcd?.port.connectionCount ?? 0, calls: this.#node.etcd.face?.calls ?? [] },
      lockReplies: this.#lockApi.replies,
      memory: this.#memory!,
      counters: this.#counters(),
      certificateEndsMs: this.#security.certificateEndsMs(),
      groups: this.#node.keyedGroups.counts,
      ranges: this.#node.ranges.counts,
      transactions: this.#node.transactions,
      entries: this.#node.machines.entryCounts,
      locks: this.#node.machines.lockCounts,
      effects: this.#node.effects.backlog,
      app: this.#node.runs.health.counts,
      stoppedTimers: Number(this.#node.timers.status()["stoppedTimers"] ?? 0),
      runnerQueueMs: Number(this.#node.runs.status()["runnerQueueMs"] ?? 0),
      watchQueueMs: this.#node.clients.findWatchBacklog?.().delayMs ?? 0,
      etcdQueueMs: Number(this.#node.etcd.status()["etcdQueueMs"] ?? 0),
      health: this.#node.health.report,
      isMember: (node) => this.#node.mustReach(node),
      bugs: this.#node.bugs.count,
      clockProblems: this.#node.dates.problemCount,
      standbyRisks: this.#node.standby.findRisks(),
      wantedVoters: this.#node.keyedGroups.catalog?.sites?.replicas,
      keyedReplicas: this.#node.keyedGroups.replicas.map((replica) => replica.state()),
    };
  }
}

function measureCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
