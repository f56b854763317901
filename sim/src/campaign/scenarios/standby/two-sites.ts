import { QuorateError } from "@quorate/base";
import type { StandbySettings } from "@quorate/catalog";
import { StandbyOperator } from "@quorate/cluster";
import { isRejoinStep } from "@quorate/log";
import { connectFrom } from "@quorate/sdk";
import { readmit } from "../../../world/recovery.ts";
import { type ClusterOptions, VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { NodeOptions, StartingProcess } from "../../../world/node-options.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient, VirtualWorld } from "../../../world/virtual-world.ts";

export interface TwoSitesOptions extends Omit<ClusterOptions, "perNode"> {
  readonly mode: StandbySettings["mode"];
  readonly hasArbiter: boolean;
  /** The numbers of nodes in the sites east and west; 3 and 3 by default. */
  readonly sizes?: readonly [number, number];
  readonly rttMs?: number;
  /** If absent, there is no automatic failover. With `default`, the operator names no wait. */
  readonly failoverAfterMs?: number | "default";
  readonly perNode?: (process: StartingProcess) => NodeOptions;
}

/** A virtual cluster with the primary site east, the standby site west, and perhaps an arbiter. */
export class TwoSites {
  readonly world: VirtualWorld;
  readonly cluster: VirtualCluster;
  readonly east: readonly VirtualNode[];
  readonly west: readonly VirtualNode[];
  readonly arbiterCluster: VirtualCluster | null;
  /** One node, or none. */
  readonly arbiter: readonly VirtualNode[];
  /** The nodes that have stopped because a failover has left them behind. */
  readonly superseded: Set<VirtualNode> = new Set();
  readonly #options: TwoSitesOptions;
  #startCount = 0;

  constructor(
    world: VirtualWorld,
    options: TwoSitesOptions,
    create = (all: ClusterOptions): VirtualCluster => new VirtualCluster(world, all),
  ) {
    const {
      mode: _mode,
      failoverAfterMs: _afterMs,
      hasArbiter,
      sizes = [3, 3],
      rttMs = 20,
      perNode,
      ...rest
    } = options;
    this.world = world;
    this.#options = options;
    this.cluster = create({
      nodes: sizes[0] + sizes[1],
      // The controller plans every 500 ms.
      repairAfterMs: 30_000,
      ...rest,
      perNode: (process) => this.#optionsOf(process, sizes[0], perNode?.(process) ?? {}),
    });
    // An arbiter that loses its disk begins anew, so the checks of one history do not apply to it.
    this.arbiterCluster = hasArbiter ? create({ nodes: 1, cluster: "arbiter", setup: { createChecker: null } }) : null;
    this.arbiter = this.arbiterCluster?.nodes ?? [];
    this.east = this.cluster.nodes.slice(0, sizes[0]);
    this.west = this.cluster.nodes.slice(sizes[0]);
    world.delay(this.east, this.west, rttMs / 2);
    world.delay(this.arbiter, this.cluster.nodes, rttMs / 2);
  }

  /** Starts all nodes, and sets the standby. */
  async start(): Promise<this> {
    const { mode, failoverAfterMs = 0 } = this.#options;
    await Promise.all([...this.arbiter, ...this.cluster.nodes].map((node) => node.start()));
    const arbiter = this.arbiter[0]?.endpoint ?? "";
    await this.operate(async (operator) => {
      const leader = await this.cluster.leader();
      await this.world.until(
        () =>
          leader.assembled.keyedGroups.catalog?.nodes.filter(({ site }) => site).length === this.cluster.nodes.length,
      );
      const wait = failoverAfterMs === "default" ? {} : { failoverAfterMs };
      await operator.set({ primary: "east", standby: "west", mode, arbiter, ...wait });
    });
    await this.untilReady();
    return this;
  }

  /** Runs one command of an operator who reaches only these nodes. */
  async operate<T>(
    command: (operator: StandbyOperator) => Promise<T>,
    nodes: readonly VirtualNode[] = this.cluster.nodes,
    timeoutMs: number = 20_000,
  ): Promise<T> {
    const client = this.connect(nodes);
    try {
      return await command(new StandbyOperator(client, client.process.clock, timeoutMs));
    } finally {
      client.process.end();
    }
  }

  /** Returns a client that reaches only these nodes. */
  connect(nodes: readonly VirtualNode[] = this.cluster.nodes, sessionTtlMs: number = 30_000): VirtualClient {
    const client = this.cluster.connect({ endpoints: nodes.map(({ endpoint }) => endpoint), sessionTtlMs });
    this.world.cut(client, this.cluster.others(...nodes));
    return client;
  }

  async untilReady(): Promise<void> {
    await this.operate(
      (operator) => operator.until("the standby", ({ isReady }) => isReady),
      this.cluster.nodes,
      this.world.patienceMs,
    );
  }

  /** Switches over while no fault strikes. */
  async switchOver(site: string): Promise<void> {
    await this.operate((operator) => operator.switchOver(site), this.cluster.nodes, this.world.patienceMs);
  }

  /** Returns the open timeline of a node; null while it is down or paused. */
  timelineOf(node: VirtualNode): number | null {
    const current = node.isUp ? node.assembled.host?.timelines?.current : undefined;
    return current?.isOpen === true ? current.number : null;
  }

  /** Starts a node with its old folder. It may find that it is superseded. */
  async restart(node: VirtualNode): Promise<void> {
    try {
      await node.restart();
    } catch (error) {
      // As `createNode` does.
      if (isRejoinStep(error)) return this.restart(node);
      if (!(error instanceof QuorateError) || error.code !== "SUPERSEDED") throw error;
      this.superseded.add(node);
    }
  }

  /** Lets a node join with an empty folder, as `quorate node add` does. */
  async rejoin(node: VirtualNode): Promise<void> {
    node.wipe();
    await this.add(node);
  }

  /** Starts a node that is no member, and makes it one. */
  async add(node: VirtualNode): Promise<void> {
    this.superseded.delete(node);
    await node.start({ join: true });
    await readmit(this.cluster, node);
    await this.world.until(() => node.replica()?.state().role !== "removed");
  }

  #optionsOf({ id, clock, createDial }: StartingProcess, eastCount: number, more: NodeOptions): NodeOptions {
    const node = this.cluster.node(id);
    const seed = ++this.#startCount * 1_000_000;
    let clientCount = 0;
    return {
      site: id <= eastCount ? "east" : "west",
      connectArbiter: (options) =>
        connectFrom(
          {
            clock,
            createDial: () => createDial(),
            seed: seed + ++clientCount,
            owner: `node ${id}`,
            staysAtOneNode: false,
          },
          options,
        ),
      ...more,
      hooks: {
        onFailed: (error) => {
          if (error.code !== "SUPERSEDED") return void node.failures.push(error);
          this.superseded.add(node);
          clock.after(0, () => node.kill());
        },
        onGroupFailed: (error) => {
          if (error.code !== "SUPERSEDED") node.failures.push(error);
        },
        ...more.hooks,
      },
    };
  }
}
