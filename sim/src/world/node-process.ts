import {
  createHost,
  type Host,
  type MemoryDisk,
  type MemoryNetwork,
  type PeerMessage,
  withoutSync,
} from "@quorate/log";
import type { QuorateError } from "@quorate/machine";
import { type ClientPort, createClientPort, NET_LIMITS } from "@quorate/net";
import type { Sender } from "@quorate/paxos";
import { CLUSTER, type RunConfig } from "../facts/config.ts";
import { keyedSeed, Purpose } from "../facts/keyed-random.ts";
import type { Coverage, CoverageEvent } from "../facts/coverage.ts";
import type { Observer } from "../facts/observer.ts";
import { endpointOf } from "./client-sockets.ts";
import { hostLimitsOf, portLimitsOf } from "./node-limits.ts";
import { NodePlacement, type NodePlacementWorld } from "./node-placement.ts";
import type { MachinesUnderTest } from "./machines-under-test.ts";
import { observedTransport } from "./observed-transport.ts";
import { NodeGroups, type NodeGroupsOptions, type NodeGroupsWorld } from "./node-groups.ts";
import type { Placement } from "./placement.ts";
import type { RelayLedger } from "./relay-ledger.ts";
import type { ListeningSide } from "./socket-pair.ts";
import type { VirtualTime } from "./virtual-time.ts";

/**
 * Maps counters of the client port to coverage events. An event has happened if its counter is
 * above 0.
 */
const EVENTS_BY_COUNTER: Readonly<Record<string, CoverageEvent>> = {
  "refused-without-hello": "silent connection closed",
  "bad-frames": "invalid client data refused",
  "refused-in-flight": "client with too many calls refused",
  "refused-watches": "client with too many watches refused",
  "requests-passed-on": "call passed on to the leader",
};

/** The parts of the simulated world that a node process uses. */
export interface NodeProcessWorld extends NodeGroupsWorld, NodePlacementWorld {
  readonly config: RunConfig;
  readonly observer: Observer;
  readonly systemUnderTest: MachinesUnderTest;
  /** Null if operators choose the members of all groups. */
  readonly placement: Placement | null;
  readonly time: VirtualTime;
  readonly coverage: Coverage;
  readonly peers: MemoryNetwork;
  readonly relays: RelayLedger;
  /** Called when a node hands a message to its transport. */
  sent(node: number, sender: Sender, to: readonly number[], message: PeerMessage, group: number): void;
}

/** Options of a node process. */
export interface NodeProcessOptions extends NodeGroupsOptions {
  readonly disk: MemoryDisk;
  /** The number of this process among all processes that the machine has started, from 1. */
  readonly start: number;
  /** Called when the process stops serving permanently. */
  readonly onFailed: (error: QuorateError) => void;
}

/** One process of a node: the production host and client port on a simulated machine. */
export class NodeProcess {
  readonly groups: NodeGroups;
  readonly #world: NodeProcessWorld;
  readonly #options: NodeProcessOptions;
  readonly #host: Host;
  readonly #port: ClientPort;
  readonly #placement: NodePlacement | null;

  constructor(world: NodeProcessWorld, options: NodeProcessOptions) {
    this.#world = world;
    this.#options = options;
    this.#host = this.#createHost();
    this.groups = new NodeGroups(world, options, this.#host);
    world.observer.processStarted(options.node, options.start);
    this.#placement = this.#createPlacement();
    this.#port = this.#createPort();
    this.groups.start();
  }

  /** Must be called when a replica begins to serve. */
  startPlacement(): void {
    this.#placement?.start();
  }

  /** The number of the last write unit of the log. */
  get walUnit(): number {
    return this.#host.status().walUnit;
  }

  /** Whether the process has noticed that its disk is full. */
  get isDiskFull(): boolean {
    return this.#host.status().diskFull;
  }

  /** See `HostStatus.hasLostPromises`. */
  get hasLostPromises(): boolean {
    return this.#host.status().hasLostPromises;
  }

  /** Returns the end that accepts client connections for this process. */
  listener(): Pick<ListeningSide, "process" | "frameBytesMax" | "accept"> {
    const { process } = this.#options;
    return {
      process,
      frameBytesMax: NET_LIMITS.clientFrameBytesMax,
      accept: (make) => this.#port.accept(make),
    };
  }

  /** Ends the process abruptly. */
  end(): void {
    this.recordRequestCoverage();
    this.#options.process.end();
    this.groups.end();
  }

  /** Records in the run's coverage whether connections or requests were refused or passed on. */
  recordRequestCoverage(): void {
    const counters = this.#port.counters();
    for (const [counter, event] of Object.entries(EVENTS_BY_COUNTER)) {
      if ((counters[counter] ?? 0) > 0) this.#world.coverage.hit(event);
    }
  }

  #createHost(): Host {
    const world = this.#world;
    const { config, seed } = world;
    const { node: id, process, disk, joins, start, onFailed } = this.#options;
    const runLater = (run: () => void): void => world.time.after(0.5, () => process.enter(run));
    return createHost({
      cluster: CLUSTER,
      id,
      initialNodes: initialNodes(config),
      join: joins,
      disk: config.plant === "sync-does-nothing" ? withoutSync(disk, runLater) : disk,
      transport: observedTransport(world.peers.transport(id), config.wire, (sender, to, message, group) =>
        world.sent(id, sender, to, message, group),
      ),
      clock: process.clock,
      seed: keyedSeed(seed, Purpose.nodeSeed, id, start),
      onRelay: (from, message) => this.#port.receiveRelay(from.node, message),
      onUnknownGroup: (group) => this.groups.open(group),
      ...hostLimitsOf(config, seed, id),
      onFailed: (error) => {
        if (process.isAlive) onFailed(error);
      },
    });
  }

  /** The incarnation of the disk. */
  get incarnation(): number {
    return this.#host.status().incarnation;
  }

  #createPlacement(): NodePlacement | null {
    const { placement } = this.#world;
    if (placement === null) return null;
    const { node, start, process, hasNextRelease } = this.#options;
    return new NodePlacement(this.#world, {
      node,
      start,
      process,
      hasNextRelease,
      placement,
      host: this.#host,
      replicas: () => this.groups.serving,
      port: () => this.#port,
    });
  }

  #createPort(): ClientPort {
    const { config, nodes, relays, seed } = this.#world;
    const { node: id, start } = this.#options;
    return createClientPort({
      cluster: CLUSTER,
      node: id,
      endpoints: new Map(nodes.map((node) => [node.id, endpointOf(node.id)])),
      replica: (group) => this.groups.servedReplicaOf(group),
      leaders: () => this.#host.leaders(),
      relays: {
        carrier: () => this.#host,
        seed: keyedSeed(seed, Purpose.relaySeed, id, start),
        observer: relays.observerOf(id),
      },
      clock: this.#options.process.clock,
      limits: portLimitsOf(config),
      ...(this.#placement === null ? {} : { answerNodeRequest: this.#placement.answer }),
    });
  }
}

function initialNodes({ nodes }: RunConfig): readonly number[] {
  return Array.from({ length: nodes }, (_, index) => index + 1);
}
