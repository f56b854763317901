import type { ReplicaReport } from "@quorate/client";
import { createHost, type Host, initialMembers, type Replica } from "@quorate/log";
import { createDescriptorReserve, createNodeClock, createNodeDisk, type DescriptorReserve } from "@quorate/log/node";
import type { QuorateError } from "@quorate/machine";
import { type ClientPort, createClientPort, type ServedReplica } from "@quorate/net";
import {
  createPeerTransport,
  listen,
  type Listener,
  type ListenOptions,
  type NodePeerTransport,
} from "@quorate/net/node";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { parseHostAndPort, type Quorate } from "@quorate/sdk";
import {
  adjustLease,
  answerTopics,
  changeMembers,
  describeWaitReason,
  GroupMachines,
  groupTopics,
  guardCallback,
  handOverAll,
  KeyedGroups,
  MachineErrors,
  memberIncarnation,
  mustReach,
  NodePlacement,
  printLine,
  printNodeError,
  reportCheckpointErrors,
  statusFields,
  watchWaitReason,
} from "@quorate/cluster";
import { connectInProcess } from "./connect-in-process.ts";
import { connectionLimits } from "./connection-limits.ts";
import { MAIN_GROUP } from "@quorate/ranges";
import { createNodePages } from "./http/node-pages.ts";
import type { HttpHandler } from "./http/pages.ts";
import { entryDescriber } from "./live/describe-entry.ts";
import { LogTrace } from "./live/log-trace.ts";
import type { NodeOptions } from "./node-options.ts";
import type { NodeSettings } from "./node-settings.ts";
import { bothObservers } from "./observe/both-observers.ts";
import type { MetricSources } from "./observe/metrics.ts";
import { Observation } from "./observe/observation.ts";
import { randomSeed } from "./random-seed.ts";
import { NodeSecurity } from "./security/node-security.ts";
import { readAddresses, saveAddresses } from "./saved-addresses.ts";

/** Number of heartbeats that a leader sends within one election timeout. */
const HEARTBEATS_PER_TIMEOUT = 6;

/**
 * Creates the parts of one node and connects them: the disk, the links to other nodes, the port,
 * the HTTP pages, and the host. The host is the object that runs the replica and writes its log to
 * disk.
 */
export class NodeParts {
  readonly #options: NodeOptions;
  readonly #settings: NodeSettings;
  readonly #startedMs = performance.now();
  readonly #clock = createNodeClock();
  readonly #seed = randomSeed();
  readonly #onError: (error: QuorateError) => void;
  readonly #machineErrors = new MachineErrors((error) => this.#report(error));
  readonly #security: NodeSecurity;
  readonly #descriptors: DescriptorReserve;
  readonly #observation: Observation;
  readonly #machines: GroupMachines;
  readonly #trace: LogTrace;
  readonly #transport: NodePeerTransport;
  readonly #clients: ClientPort;
  readonly #keyedGroups: KeyedGroups;
  readonly #placement: NodePlacement;
  #listener: Listener | null = null;
  #host: Host | null = null;
  /** The replica of the main group; `null` while the node starts, and once it stops. */
  #replica: Replica | null = null;
  /** The same replica for clients, wrapped to count their requests. */
  #served: ServedReplica | null = null;
  /** Reports an error that ends the start; `null` once the node has started. */
  #failStart: ((error: QuorateError) => void) | null = null;
  #addressSaveError = "";
  #stopUpkeep: () => void = () => undefined;

  /** @throws QuorateError `BAD_OPTION` if the files with certificates or tokens cannot be used. */
  constructor(options: NodeOptions, settings: NodeSettings) {
    this.#options = options;
    this.#settings = settings;
    const { onError = printNodeError, onEvent = (): void => undefined } = options;
    this.#onError = guardCallback("onError", onError, ({ message }) => message);
    this.#security = new NodeSecurity(options, (error) => this.#report(error));
    this.#descriptors = createDescriptorReserve();
    const disk = createNodeDisk(options.data, this.#descriptors);
    const reportEvent = guardCallback("onEvent", onEvent, ({ kind }) => kind);
    this.#observation = new Observation(options.id, disk, reportEvent);
    this.#machines = new GroupMachines({
      machines: options.machines ?? [],
      skippedRequests: options.skippedRequests ?? [],
      onFault: (group, fault) => this.#machineErrors.add(group, fault),
    });
    this.#trace = new LogTrace(entryDescriber(this.#machines.definitions));
    this.#transport = this.#createTransport();
    this.#keyedGroups = this.#createKeyedGroups();
    this.#placement = this.#createPlacement();
    this.#clients = this.#createClientPort();
  }

  /**
   * Opens the port, and then the replicas. Resolves once the cluster is formed and the replicas
   * serve (see `createNode`). After an error, nothing is left running.
   */
  async start(): Promise<{ readonly endpoint: string; readonly replica: Replica }> {
    const listener = await this.#listen();
    this.#listener = listener;
    this.#security.reloadOnChange(listener);
    const stopWaiting = watchWaitReason(
      () => this.#waitsFor(),
      (what, isNew) => {
        if (isNew) this.#observation.emit({ kind: "waiting", what });
        const { id, onWaiting } = this.#options;
        if (onWaiting !== undefined) onWaiting(what);
        else if (isNew) printLine(`node ${id} does not serve yet: it ${what}`);
      },
    );
    let replica: Replica;
    try {
      replica = await this.#openReplicas();
    } catch (error) {
      this.#replica = null;
      this.#observation.stop();
      await this.#keyedGroups.close();
      await this.#release();
      throw error;
    } finally {
      this.#failStart = null;
      stopWaiting();
    }
    this.#placement.start(this.#host!);
    const { endpoint } = listener;
    const startMs = Math.round(performance.now() - this.#startedMs);
    this.#observation.emit({ kind: "started", endpoint, data: this.#options.data, startMs });
    this.#observation.reportStartProblems(this.#host!, replica, endpoint);
    const stopAdjusting =
      this.#options.leaseMs === undefined ? undefined : adjustLease(replica, this.#settings.leaseMs);
    const stopReporting = reportCheckpointErrors(replica, (error) => this.#report(error));
    this.#stopUpkeep = () => {
      stopReporting();
      stopAdjusting?.();
    };
    return { endpoint, replica };
  }

  /** Returns the status of the node and, unless `replica` is null, of that replica. */
  status(replica: Replica | null): ReplicaReport {
    const { id, cluster } = this.#options;
    const fields = { ...this.#counters(), ...this.#keyedGroups.status() };
    return statusFields(id, cluster, this.#host, replica, fields, this.#machineErrors, this.#keyedGroups.replicas);
  }

  cutOff(isCutOff: boolean): void {
    this.#transport.cutOff(isCutOff);
  }

  async close(): Promise<void> {
    const replica = this.#replica;
    await this.#placement.close();
    await this.#keyedGroups.close();
    if (replica !== null) {
      this.#observation.emit({ kind: "stopping" });
      await handOverAll(this.#options.id, this.#replicas, this.#settings.electionTimeoutMs);
    }
    this.#replica = null;
    this.#observation.stop();
    this.#stopUpkeep();
    this.#clients.close();
    await this.#release();
    const checkpointError = replica?.state().checkpointError ?? null;
    if (checkpointError !== null) this.#report(checkpointError);
    this.#observation.emit({ kind: "stopped" });
  }

  async #release(): Promise<void> {
    const host = this.#host;
    this.#security.close();
    await new Promise<void>((resolve) => (host === null ? resolve() : host.close(() => resolve())));
    await new Promise<void>((resolve) => this.#listener!.close(resolve));
    this.#descriptors.close();
  }

  #report(error: QuorateError): void {
    this.#observation.emit({ kind: "error", error });
    this.#onError(error);
  }

  #counters(): Readonly<Record<string, number>> {
    return {
      ...this.#listener?.counters(),
      ...this.#transport.counters(),
      ...this.#clients.counters(),
      ...(this.#addressSaveError === "" ? {} : { "addresses-not-saved": 1 }),
    };
  }

  #createTransport(): NodePeerTransport {
    const { cluster, id, data } = this.#options;
    const { tls } = this.#security;
    return createPeerTransport({
      cluster,
      node: id,
      incarnation: () => this.#host?.status().incarnation ?? 0,
      peers: this.#settings.endpoints,
      savedAddresses: readAddresses(data),
      isMember: (node) => mustReach(node, this.#replica, this.#keyedGroups.replicas),
      memberIncarnation: (node) => memberIncarnation(node, this.#replica),
      saveAddresses: (addresses) => (this.#addressSaveError = saveAddresses(data, addresses)),
      clock: this.#clock,
      seed: this.#seed,
      ...(tls === undefined ? {} : { tls }),
    });
  }

  #createClientPort(): ClientPort {
    const { cluster, id } = this.#options;
    return createClientPort({
      cluster,
      node: id,
      endpoints: this.#transport.endpoints,
      replica: (group) => this.#findReplica(group),
      leaders: () => this.#host?.leaders() ?? new Map(),
      relays: { carrier: () => this.#host, seed: this.#seed },
      status: () => this.status(this.#replica),
      changeMembers: (change, done) => changeMembers(id, this.#replica, this.#transport.status(), change, done),
      answerNodeRequest: answerTopics({ ...groupTopics(this.#keyedGroups), ...this.#placement.topics }),
      clock: this.#clock,
      limits: connectionLimits(this.#options, this.#settings),
    });
  }

  /** The open replicas of all groups. */
  get #replicas(): readonly Replica[] {
    return this.#replica === null ? [] : [this.#replica, ...this.#keyedGroups.replicas];
  }

  #findReplica(group: number): ServedReplica | null {
    if (group !== MAIN_GROUP) return this.#keyedGroups.find(group);
    return this.#replica === null ? null : this.#served;
  }

  #createKeyedGroups(): KeyedGroups {
    const { id, data, upgrades, groups = null } = this.#options;
    return new KeyedGroups({
      node: id,
      data,
      zone: this.#settings.zone,
      groupCount: groups,
      machines: this.#machines,
      upgradesAutomatically: upgrades !== "manual",
      observe: (replica) => this.#observation.requests.observe(replica, null),
      connect: () => this.#connectInProcess(),
      warn: (what) => this.#observation.emit({ kind: "nodes-differ", what }),
      report: (error) => this.#report(error),
    });
  }

  #createPlacement(): NodePlacement {
    return new NodePlacement({
      node: this.#options.id,
      clock: this.#clock,
      machines: this.#machines.composeMainGroup().machines,
      repairAfterMs: this.#options.repairAfterMs,
      replicas: () => this.#replicas,
      connect: () => this.#connectInProcess(),
      port: () => this.#clients,
    });
  }

  /** Returns a client for calls of this node itself. */
  #connectInProcess(): Quorate {
    const { cluster, id } = this.#options;
    const endpoint = this.#settings.endpoints.get(id)!;
    return connectInProcess({ cluster, node: id, endpoint, port: this.#clients, clock: this.#clock });
  }

  #listen(): Promise<Listener> {
    const { insecure, origins } = this.#options;
    const { tls, access } = this.#security;
    const listenOptions: ListenOptions = {
      ...parseHostAndPort(this.#settings.address),
      peers: this.#transport,
      clients: this.#clients,
      http: this.#pages(),
      hasDescriptors: () => this.#descriptors.refill(),
      limits: connectionLimits(this.#options, this.#settings),
      ...(tls === undefined ? {} : { tls: tls() }),
      ...(access === undefined ? {} : { access }),
      ...(insecure === undefined ? {} : { insecure }),
      ...(origins === undefined ? {} : { origins }),
    };
    return new Promise((resolve, reject) =>
      listen(listenOptions, (error, listener) => {
        if (error === null) return resolve(listener);
        this.#descriptors.close();
        reject(error);
      }),
    );
  }

  #pages(): HttpHandler {
    return createNodePages({
      options: this.#options,
      endpoints: this.#transport.endpoints,
      trace: this.#trace,
      host: () => this.#host,
      replica: () => this.#replica,
      waitsFor: () => this.#waitsFor(),
      areGroupsServing: () => this.#keyedGroups.isServing,
      hasCaughtUp: () => this.#placement.hasCaughtUp(),
      status: () => this.status(this.#replica),
      replicas: () => this.#placement.liveReplicas(),
      metrics: () => this.#metricSources(),
      mayRead: (permissions, request) => this.#security.mayRead(permissions, request),
    });
  }

  #metricSources(): Omit<MetricSources, "state"> | null {
    if (this.#host === null) return null;
    return {
      observation: this.#observation,
      host: this.#host,
      replica: this.#replica,
      transport: this.#transport,
      clients: this.#clients,
      counters: this.#counters(),
      certificateEndsMs: this.#security.certificateEndsMs(),
      groups: this.#keyedGroups.counts,
      keyedReplicas: this.#keyedGroups.replicas.map((replica) => replica.state()),
    };
  }

  #waitsFor(): string {
    return describeWaitReason(this.#host, this.#options.join === true);
  }

  /** Resolves with the replica of the main group once all replicas serve. */
  #openReplicas(): Promise<Replica> {
    return new Promise((resolve, reject) => {
      this.#failStart = reject;
      const host = this.#createHost();
      this.#host = host;
      this.#observation.start({
        host,
        replica: () => this.#replica,
        transport: this.#transport,
        counters: () => this.#counters(),
        certificateEndsMs: () => this.#security.certificateEndsMs(),
      });
      this.#keyedGroups.begin(host);
      const { leaseMs, upgrades } = this.#options;
      host.open(
        {
          group: MAIN_GROUP,
          machine: this.#machines.composeMainGroup(),
          members: initialMembers([], leaseMs),
          upgradesAutomatically: upgrades !== "manual",
          observer: bothObservers(this.#observation, this.#trace),
        },
        (error, replica) => {
          if (error !== null) return reject(error);
          this.#replica = replica;
          this.#served = this.#observation.requests.observe(replica, this.#observation.stages);
          this.#keyedGroups.start(replica).then(() => resolve(replica), reject);
        },
      );
    });
  }

  #createHost(): Host {
    const { cluster, id, join = false, onFailed = printNodeError } = this.#options;
    const { limits, electionTimeoutMs, initialNodes } = this.#settings;
    return createHost({
      cluster,
      id,
      initialNodes,
      join,
      disk: this.#observation.disk,
      transport: this.#observation.observeTransport(this.#transport),
      clock: this.#clock,
      seed: this.#seed,
      limits,
      walLimits: limits,
      snapshotLimits: limits,
      onRelay: (from, message) => this.#clients.receiveRelay(from.node, message),
      onUnknownGroup: (group) => this.#keyedGroups.openUnknown(group),
      protocol: { ...ENGINE_DEFAULTS, electionTimeoutMs, heartbeatMs: electionTimeoutMs / HEARTBEATS_PER_TIMEOUT },
      onFailed: (error) => {
        if (this.#failStart !== null) return this.#failStart(error);
        this.#observation.emit({ kind: "failed", error });
        onFailed(error);
      },
    });
  }
}
