import { QuorateError } from "@quorate/base";
import { type AssembledNode, assembleNode, type NodeHooks } from "@quorate/cluster";
import { type MemoryDisk, type MemoryNetwork, type PeerMessage, withoutSync } from "@quorate/log";
import { NET_LIMITS, type PeerTransport } from "@quorate/net";
import type { Sender } from "@quorate/paxos";
import { CLUSTER, type RunConfig } from "../facts/config.ts";
import type { Coverage, CoverageEvent } from "../facts/coverage.ts";
import { keyedSeed, Purpose } from "../facts/keyed-random.ts";
import { endpointOf } from "./client-sockets.ts";
import { MAIN_GROUP, machinesOfRelease, type MachinesUnderTest } from "./machines-under-test.ts";
import { hostLimitsOf, type NodeSettings, portLimitsOf, sessionLimitsOf } from "./node-limits.ts";
import { NodeReplicas, type NodeReplicasOptions, type NodeReplicasWorld } from "./node-replicas.ts";
import { observedDial } from "./observed-dial.ts";
import { observedTransport } from "./observed-transport.ts";
import { createSocketTransport, type PeerSocketsWorld, type SocketTransportOptions } from "./peer-sockets.ts";
import { type Placement, PLACEMENT_SETTINGS, zoneNameOf } from "./placement.ts";
import type { Process } from "./process.ts";
import type { RelayLedger } from "./relay-ledger.ts";
import type { ListeningSide } from "./socket-pair.ts";
import type { TokensFile } from "./tokens-file.ts";
import type { VirtualTime } from "./virtual-time.ts";

/**
 * Maps counters of the client port and the transport to coverage events. An event has happened if its counter is
 * above 0.
 */
const EVENTS_BY_COUNTER: Readonly<Record<string, CoverageEvent>> = {
  "refused-without-hello": "silent connection closed",
  "bad-frames": "invalid client data refused",
  "refused-in-flight": "client with too many calls refused",
  "refused-watches": "client with too many watches refused",
  "links-silent": "silent link between nodes closed",
  "calls-of-peers": "node asked its peer to dial",
  "requests-passed-on": "call passed on to the leader",
};

/** The parts of the simulated world that a node process uses. */
export interface NodeProcessWorld extends NodeReplicasWorld, PeerSocketsWorld {
  readonly seed: number;
  readonly systemUnderTest: MachinesUnderTest;
  /** Null if operators choose the members of all groups. */
  readonly placement: Placement | null;
  readonly groups: readonly {
    readonly id: number;
    /** Null if operators choose the members of all groups. */
    readonly controlledOperator: {
      startStep(node: number, ...step: Parameters<NonNullable<NodeHooks["startStep"]>>): void;
    } | null;
  }[];
  readonly time: VirtualTime;
  readonly coverage: Coverage;
  readonly peers: MemoryNetwork;
  readonly relays: RelayLedger;
  /** Called when a node reaches a named moment. */
  reached(node: number, moment: string): void;
  /** Called when a node hands a message to its transport. */
  sent(node: number, sender: Sender, to: readonly number[], message: PeerMessage, group: number): void;
}

/** Options of a node process. */
export interface NodeProcessOptions extends Omit<NodeReplicasOptions, "machines"> {
  readonly process: Process;
  readonly disk: MemoryDisk;
  readonly tokensFile: TokensFile | null;
  readonly addresses: SocketTransportOptions["addresses"];
  /** The number of this process among all processes that the machine has started, from 1. */
  readonly start: number;
  /** Whether the node joins an existing cluster instead of forming one. */
  readonly joins: boolean;
  readonly release: number;
  /** Settings that replace those of the run. */
  readonly settings: NodeSettings;
  /** Called when the process, or one of its replicas, stops serving permanently. */
  readonly onFailed: (error: QuorateError) => void;
}

/** One process of a node: what `assembleNode` builds for production, on a simulated machine. */
export class NodeProcess {
  readonly node: AssembledNode;
  readonly replicas: NodeReplicas;
  /** The transport over sockets; null if the run passes messages between nodes as objects. */
  readonly #sockets: PeerTransport | null;
  readonly #world: NodeProcessWorld;
  readonly #options: NodeProcessOptions;
  #hasStarted = false;

  constructor(world: NodeProcessWorld, options: NodeProcessOptions) {
    this.#world = world;
    this.#options = options;
    const { services, machines } = machinesOfRelease(world.systemUnderTest, world.config, options.release);
    this.replicas = new NodeReplicas(world, { ...options, machines: [...services, ...machines] });
    const config = { ...world.config, ...options.settings };
    const { node: id, process, disk, addresses, joins, start } = options;
    const seed = keyedSeed(world.seed, Purpose.nodeSeed, id, start);
    const lowLimits = seed % 4 === 0 ? {} : config.lowLimits;
    process.onReached = (moment) => world.reached(id, moment);
    const node = (): AssembledNode => this.node;
    this.#sockets = config.wire ? createSocketTransport(world, { id, process, seed, addresses, node }) : null;
    const runLater = (run: () => void): void => world.time.after(0.5, () => process.enter(run));
    this.node = assembleNode({
      disk: config.plant === "sync-does-nothing" ? withoutSync(disk, runLater) : disk,
      transport: observedTransport(this.#sockets ?? world.peers.transport(id), (sender, to, message, group) =>
        world.sent(id, sender, to, message, group),
      ),
      peers: this.#sockets ?? {
        endpoints: new Map(allNodes(config).map((peer) => [peer, endpointOf(peer)])),
        status: () => [],
      },
      clock: process.clock,
      seed,
      cluster: CLUSTER,
      id,
      pid: start,
      initialNodes: allNodes(config).slice(0, config.nodes),
      join: joins,
      zone: zoneNameOf(config, world.seed, id),
      services,
      machines,
      skippedRequests: [],
      sessionLimits: sessionLimitsOf(config),
      groups: config.groups === 1 ? undefined : config.groups - MAIN_GROUP,
      leaseMs: config.leaseMs,
      upgradesAutomatically: true,
      ...(world.placement === null ? {} : PLACEMENT_SETTINGS),
      hostLimits: hostLimitsOf(config, world.seed, id, lowLimits),
      portLimits: portLimitsOf(config, lowLimits),
      hooks: this.#createHooks(),
    });
    this.node.start().then(
      () => (this.#hasStarted = true),
      (error: unknown) => this.#fail(error),
    );
    world.observer.processStarted(id, start);
  }

  /** Whether all groups that have data on this node serve. */
  get areAllServing(): boolean {
    const isServing = (group: number): boolean => this.replicas.find(group) !== null;
    return (
      isServing(MAIN_GROUP) && this.node.host!.storedGroups().every(({ group, hasLeft }) => hasLeft || isServing(group))
    );
  }

  /** Returns the end that accepts client connections for this process. */
  listener(): Pick<ListeningSide, "process" | "frameBytesMax" | "accept"> {
    const { process, tokensFile } = this.#options;
    return {
      process,
      frameBytesMax: NET_LIMITS.clientFrameBytesMax,
      accept: (make) => this.node.clients.accept(tokensFile?.guard(make, process.clock) ?? make),
    };
  }

  /** Returns the end that accepts the connections of other nodes. */
  peerListener(): Pick<ListeningSide, "process" | "accept"> {
    return { process: this.#options.process, accept: (make) => this.#sockets!.accept(make) };
  }

  /** Stops the node as `close` of `createNode` does, and then calls `stopped`. A node that still starts just ends. */
  close(stopped: () => void): void {
    if (!this.#hasStarted) return stopped();
    const close = async (): Promise<void> => {
      await this.node.handOver();
      await this.node.close();
      this.#world.coverage.hit("node stopped in an orderly way");
    };
    this.#options.process.enter(() => void close().then(stopped, (error: unknown) => this.#fail(error)));
  }

  /** Ends the process abruptly. */
  end(): void {
    this.recordRequestCoverage();
    this.#options.process.end();
  }

  /** Records in the run's coverage whether connections or requests were refused or passed on. */
  recordRequestCoverage(): void {
    const counters = { ...this.#sockets?.counters(), ...this.node.clients.counters() };
    for (const [counter, event] of Object.entries(EVENTS_BY_COUNTER)) {
      if ((counters[counter] ?? 0) > 0) this.#world.coverage.hit(event);
    }
  }

  #createHooks(): NodeHooks {
    const { observer, relays, placement, groups } = this.#world;
    const { node, start } = this.#options;
    return {
      beforeOpen: (options) => this.replicas.beforeOpen(options),
      serve: (replica) => this.replicas.serve(replica),
      onFailed: (error) => this.#fail(error),
      onGroupFailed: (error) => this.#fail(error),
      // Disk faults make checkpoints fail, and `onMachineFault` reports the other errors.
      onError: () => undefined,
      onBug: ({ cause }) => this.#fail(cause),
      onMachineFault: (_group, fault) => this.replicas.reportFault(fault),
      wrapOwnDial: (dial) =>
        observedDial(placement?.observeController(dial, `${node}/${start}`) ?? dial, observer, node),
      startStep: (step, replica, done) => {
        const operator = groups[step.group - MAIN_GROUP]!.controlledOperator;
        if (operator !== null) return operator.startStep(node, step, replica, done);
        done(new QuorateError("NO_LEADER", "not-applied", "operators choose the members in this run"), undefined);
      },
      relayObserver: relays.observerOf(node),
    };
  }

  #fail(error: unknown): void {
    const { process, onFailed } = this.#options;
    if (!(error instanceof QuorateError))
      this.#world.report("X1", error instanceof Error ? (error.stack ?? error.message) : String(error));
    else if (process.isAlive) onFailed(error);
  }
}

function allNodes({ nodes, spares }: RunConfig): readonly number[] {
  return Array.from({ length: nodes + spares }, (_, index) => index + 1);
}
