import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { ChainHistory, defineChain } from "./chain.ts";
import { Instance } from "./instance.ts";

export const KEYED_GROUPS = 2;
/** With the first, a node that was cut off needs a snapshot, which replaces its state under its readers. */
const LIMITS = [{ checkpointEntries: 8, heldEntriesMax: 1 }, {}];

/** A cluster in which each process of a node also runs an instance of a service. */
export class Fleet {
  readonly run: ScenarioRun;
  readonly cluster: VirtualCluster;
  readonly history: ChainHistory;
  /** The last instance of each node. It may be dead. */
  readonly #instances = new Map<VirtualNode, Instance>();

  constructor(run: ScenarioRun) {
    this.run = run;
    this.history = new ChainHistory(run);
    this.cluster = run.createCluster({
      // A dead placement controller would keep its lock for half a minute.
      ownSessionTtlMs: 3_000,
      groups: KEYED_GROUPS,
      limits: run.random("checkpoints").pick(LIMITS),
      perNode: ({ id, clock }) => {
        const node = this.cluster.node(id);
        clock.after(0, () => run.spawn(this.#startInstance(node)));
        return { machines: [defineChain(() => this.instanceOf(node)?.readInReducer())] };
      },
    });
  }

  /** The machines that have not been removed and closed. */
  get nodes(): readonly VirtualNode[] {
    return this.cluster.nodes.filter(({ supervisor }) => !supervisor.keepsDown);
  }

  instanceOf(node: VirtualNode): Instance | undefined {
    const instance = this.#instances.get(node);
    return instance?.isAlive === true ? instance : undefined;
  }

  /** Waits until an instance runs, and picks one. */
  async pickInstance(random: Random): Promise<Instance> {
    const findAll = (): Instance[] => this.nodes.flatMap((node) => this.instanceOf(node) ?? []);
    await this.run.world.until(() => findAll().length > 0);
    return random.pick(findAll());
  }

  async #startInstance(node: VirtualNode): Promise<void> {
    const running = node.running!;
    // Whoever has started the node handles its error.
    const [{ status }] = await Promise.allSettled([running.started]);
    if (status === "rejected" || node.running !== running) return;
    this.#instances.set(node, new Instance(this.run, this.cluster, node, this.history));
  }
}
