import type { MachineDefinition, Shape } from "@quorate/machine";
import type { FaultedRun } from "../../faults/faulted-run.ts";
import { eventually } from "../../world/facts/patience.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";

/** Moves the nodes of one run to the machines of the next release. */
export class RollingUpgrade {
  readonly #run: FaultedRun;
  readonly #next: readonly MachineDefinition<Shape>[];
  readonly #upgraded = new Set<number>();

  constructor(run: FaultedRun, next: readonly MachineDefinition<Shape>[]) {
    this.#run = run;
    this.#next = next;
  }

  /** Returns the options that replace those of the first release when a node starts. */
  optionsOf(id: number): { readonly machines?: readonly MachineDefinition<Shape>[] } {
    return this.#upgraded.has(id) ? { machines: this.#next } : {};
  }

  /** Restarts the nodes in random order, each in its own share of `ms`. Other faults may strike meanwhile. */
  async roll({ nodes }: VirtualCluster, ms: number): Promise<void> {
    const { world, ledger } = this.#run;
    const random = this.#run.random("upgrade");
    const waiting = [...nodes];
    const shareMs = ms / nodes.length;
    while (waiting.length > 0) {
      const node = waiting.splice(random.below(waiting.length), 1)[0]!;
      const afterMs = random.below(shareMs);
      await world.sleep(afterMs);
      this.#upgraded.add(node.id);
      ledger.record({ cause: "scheduled", kind: "upgrade", target: "", text: `upgrade of ${node.endpoint}` });
      // A fault that keeps the node down starts it when it ends.
      if (node.isUp) {
        node.kill();
        node.supervisor.start();
      }
      await world.sleep(shareMs - afterMs);
    }
  }

  /** Without this, the invariants could pass under the old versions. */
  async awaitActivation(cluster: VirtualCluster): Promise<void> {
    await eventually(this.#run.world, "K1", () => {
      const behind = this.#findBehind(cluster);
      return behind && `version ${behind.version} of "${behind.name}" is not in force`;
    });
  }

  #findBehind({ nodes }: VirtualCluster): MachineDefinition<Shape> | undefined {
    const replicas = nodes
      .filter(({ isUp }) => isUp)
      .flatMap((node) => [node.replica() ?? [], node.assembled.keyedGroups.replicas].flat());
    return this.#next.find(({ name, version }) => {
      const inForce = replicas.flatMap((replica) => replica.status().versions.get(name) ?? []);
      return inForce.length === 0 || inForce.some((each) => each !== version);
    });
  }
}
