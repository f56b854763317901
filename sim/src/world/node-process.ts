import { QuorateError } from "@quorate/base";
import type { Dial } from "@quorate/client";
import { type AssembledNode, assembleNode, type NodeHooks } from "@quorate/cluster";
import { createPeerTransportOver, type PeerTransport } from "@quorate/net";
import { InvariantError } from "@quorate/paxos";
import type { CoverageEvent } from "./facts/coverage.ts";
import { CHECKPOINT_ENTRIES_MAX, dataBytesMaxOf } from "./facts/data-limits.ts";
import { keyedSeed, Purpose } from "./facts/keyed-random.ts";
import { hostLimitsOf, mergeOptions, type NodeOptions, type NodeOptionsSource } from "./node-options.ts";
import { NodeReplicas, servedOf } from "./node-replicas.ts";
import { observedRuns } from "./observed-runs.ts";
import { observedTransport } from "./observed-transport.ts";
import type { Process } from "./process.ts";
import type { ListeningSide } from "./socket-pair.ts";
import { createPeerOpener } from "./sockets.ts";
import type { NodeView } from "./surroundings.ts";

/** The moments of the client port and the transport that are also coverage events. */
const EVENTS_BY_MOMENT: Readonly<Record<string, CoverageEvent>> = {
  "refused-without-hello": "silent connection closed",
  "bad-frames": "invalid client data refused",
  "refused-in-flight": "client with too many calls refused",
  "refused-watches": "client with too many watches refused",
  "links-silent": "silent link between nodes closed",
  "calls-of-peers": "node asked its peer to dial",
  "requests-passed-on": "call passed on to the leader",
};

/** One process of a node: what `assembleNode` builds for production, on a simulated machine. */
export class NodeProcess {
  readonly process: Process;
  readonly node: AssembledNode;
  readonly replicas: NodeReplicas;
  /** The transport over sockets; null if the cluster passes messages as objects. */
  readonly transport: PeerTransport | null;
  /** Resolves once the node serves. */
  readonly started: Promise<void>;
  hasStarted = false;
  readonly #machine: NodeView;
  readonly options: NodeOptions;
  /** The size that the node is configured for. */
  readonly physicalSectorBytes: number | undefined;

  constructor(machine: NodeView, process: Process, sources: readonly NodeOptionsSource[]) {
    const { cluster, id, address, startCount, sockets } = machine;
    const { world } = cluster;
    const { clock } = process;
    const seed = keyedSeed(world.seed, Purpose.nodeSeed, address, startCount);
    const createDial = ({ cluster: name = "" } = {}): Dial => world.createDial(machine, process, name);
    this.process = process;
    this.#machine = machine;
    this.options = mergeOptions(sources, { id, clock, seed, createDial });
    this.replicas = new NodeReplicas(machine, clock);
    const { limits, engineLimits, electionTimeoutMs, peerLimits = {}, guard: _guard, ...options } = this.options;
    const { cluster: name = cluster.name, initialNodes = [id], isMemoryFull = (): boolean => false } = options;
    const { hostLimits = { ...hostLimitsOf(limits, electionTimeoutMs, engineLimits), isMemoryFull } } = options;
    this.physicalSectorBytes = hostLimits.walLimits.physicalSectorBytes;
    const endpointsOf = (ids: readonly number[]): Map<number, string> =>
      new Map(ids.map((peer) => [peer, cluster.endpointOf(peer)]));
    process.onReached = (moment) => {
      if (moment in EVENTS_BY_MOMENT) cluster.coverage.hit(EVENTS_BY_MOMENT[moment]!);
      cluster.reached(machine, moment);
    };
    // A node is configured with the addresses of the initial nodes only, and learns the others from its peers.
    this.transport = !cluster.wire
      ? null
      : createPeerTransportOver({
          cluster: name,
          node: id,
          peers: endpointsOf([...initialNodes, id]),
          savedAddresses: machine.savedAddresses,
          saveAddresses: (addresses) => (machine.savedAddresses = addresses),
          incarnation: () => this.node.incarnation(),
          isMember: (peer) => this.node.mustReach(peer),
          hasLeft: (peer) => this.node.hasLeft(peer),
          memberIncarnation: (peer) => this.node.memberIncarnation(peer),
          clock,
          seed,
          limits: peerLimits,
          openSocket: createPeerOpener(world, { id, address, cluster, sockets, listener: () => null }, process),
        });
    const observed = observedTransport(this.transport ?? cluster.peers.transport(id), (sender, to, message, group) =>
      cluster.sent(id, sender, to, message, group),
    );
    this.node = assembleNode({
      disk: machine.disk.memory,
      transport: world.traffic.wrapTransport(observed, machine, process, (peer) => cluster.nodes[peer - 1]!),
      peers: this.transport ?? { endpoints: endpointsOf(cluster.nodes.map((node) => node.id)), status: () => [] },
      clock,
      seed,
      cluster: name,
      id,
      pid: startCount,
      initialNodes,
      join: false,
      zone: "",
      machines: [],
      skippedRequests: [],
      upgradesAutomatically: true,
      portLimits: {},
      cpuMs: () => process.clocks.cpuMs,
      ...options,
      hostLimits: withDataOnDisk(hostLimits, () => dataBytesMaxOf(world.seed, address, world.nowMs)),
      hooks: this.#createHooks(),
    });
    this.started = this.node.start().then(() => void (this.hasStarted = true));
  }

  listener(isPeer: boolean): Pick<ListeningSide, "process" | "accept"> {
    const { process } = this;
    if (isPeer) return { process, accept: (make) => this.transport!.accept(make) };
    const { guard, clientAddress } = this.options;
    return { process, accept: (make) => this.node.clients.accept(guard?.(make) ?? make, clientAddress) };
  }

  /** Handles an error with which the process, or one of its groups, has stopped serving. */
  fail(error: unknown, hook: "onFailed" | "onGroupFailed" = "onFailed"): void {
    const { cluster, supervisor, failures } = this.#machine;
    if (!(error instanceof QuorateError)) return cluster.time.onError(error);
    // The host turns any exception of a replica into a failure. The report needs the original, with its stack.
    const { code, cause } = error;
    if (code === "ASSERTION" && !(cause instanceof InvariantError)) return cluster.time.onError(cause ?? error);
    if (!this.process.isAlive || supervisor.handleFailure(error)) return;
    (this.options.hooks?.[hook] ?? ((failure): unknown => failures.push(failure)))(error);
  }

  #createHooks(): NodeHooks {
    const machine = this.#machine;
    const { world } = machine.cluster;
    const { hooks = {} } = this.options;
    return {
      onError: (error) => machine.errors.push(error),
      onBug: ({ cause }) => world.time.onError(cause),
      onWarning: (kind, what) => machine.warnings.push(`${kind}: ${what}`),
      wrapOwnDial: (dial) =>
        world.traffic.wrapDial(dial, machine, this.process, (endpoint) => world.nodes.get(endpoint)),
      ...hooks,
      beforeOpen: (options) => {
        const observed = this.replicas.beforeOpen(options);
        return hooks.beforeOpen?.(observed) ?? observed;
      },
      serve: (replica) => {
        this.replicas.add(replica);
        machine.incarnation = this.node.incarnation();
        machine.supervisor.beganToServe();
        const served = hooks.serve?.(replica) ?? this.replicas.trapSteps(replica, servedOf(replica, false));
        return observedRuns(served, machine.cluster.coverage);
      },
      onFailed: (error) => this.fail(error),
      onGroupFailed: (error) => this.fail(error, "onGroupFailed"),
    };
  }
}

type HostLimits = NonNullable<NodeOptions["hostLimits"]>;

function withDataOnDisk({ limits, ...others }: HostLimits, dataBytesMax: () => number): HostLimits {
  const checkpointEntries = Math.min(limits.checkpointEntries, CHECKPOINT_ENTRIES_MAX.value);
  return { dataBytesMax, ...others, limits: { ...limits, checkpointEntries } };
}
