import type { ConnectOptions } from "@quorate/sdk";
import { MAIN_GROUP } from "@quorate/ranges";
import { type NodeOptions, type NodeOptionsSource, VirtualNode } from "./virtual-node.ts";
import type { VirtualClient, VirtualWorld, WorldOptions } from "./virtual-world.ts";

/** The options of `NodeOptions` apply to all nodes. `groups` is 2 by default. */
export interface ClusterOptions extends Omit<NodeOptions, "seed">, WorldOptions {
  /** The number of initial nodes; 3 by default. */
  readonly nodes?: number;
  /** More options for one node. Called at each of its starts. */
  readonly perNode?: NodeOptionsSource;
  /** The world of another cluster, whose time and network this one shares. It then needs its own name, `cluster`. */
  readonly world?: VirtualWorld;
}

/** Nodes from `assembleNode`, with the production transport, on simulated disks, sockets and clocks. */
export class VirtualCluster {
  /** Time and network: `sleep`, `until`, `cut`, `isolate`, `delay`, `drop`, `hold`, `record`. */
  readonly world: VirtualWorld;
  readonly name: string;
  /** All machines, also those that are down. */
  readonly nodes: VirtualNode[] = [];
  readonly #sources: readonly NodeOptionsSource[];

  constructor(world: VirtualWorld, options: ClusterOptions) {
    const {
      nodes = 3,
      perNode = {},
      cluster = "test",
      seed: _seed,
      limitMs: _limitMs,
      world: _world,
      ...all
    } = options;
    this.world = world;
    this.name = cluster;
    this.#sources = [
      { initialNodes: Array.from({ length: nodes }, (_, index) => index + 1), groups: 2, ...all },
      perNode,
    ];
    for (let count = 0; count < nodes; count++) this.addMachine();
  }

  get endpoints(): string[] {
    return this.nodes.map(({ endpoint }) => endpoint);
  }

  node(id: number): VirtualNode {
    const node = this.nodes[id - 1];
    if (node === undefined) throw new RangeError(`there is no node ${id}`);
    return node;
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
    const node = new VirtualNode(this.world, this.name, this.nodes.length + 1, [...this.#sources, options]);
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

  /** Asks the leader of the main group for a change, again and again for up to 10 s, until it has begun. */
  async changeMembers(action: "add" | "remove" | "transfer", { id }: VirtualNode): Promise<void> {
    const operator = this.connect();
    for (const endMs = this.world.nowMs + 10_000; ; await this.world.sleep(100)) {
      try {
        await operator.client.changeMembers((await this.leader()).endpoint, { action, node: id, force: false });
        return await operator.close();
      } catch (error) {
        if (this.world.nowMs > endMs) throw error;
      }
    }
  }
}
