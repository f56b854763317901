import { type Mishap, type RunnerFaults, runnerFaultsOf } from "../../../world/runners.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { Strike, Strikes } from "../scenario.ts";

/** The faults of the runners of a cluster. */
export class RunnerStrikes {
  readonly #cluster: VirtualCluster;
  readonly #struck = new Set<RunnerFaults>();

  constructor(cluster: VirtualCluster) {
    this.#cluster = cluster;
  }

  get strikes(): Strikes {
    return {
      "runner-kill": this.#cause("killed"),
      "runner-full": this.#cause("full"),
      "runner-slow": this.#cause("slow"),
      "runner-unloadable": this.#preventLoading,
    };
  }

  /** Whether a healthy call or timer may have been stopped for good. */
  get haveKilledAgain(): boolean {
    return [...this.#struck].some(({ slowKills }) => slowKills > 1);
  }

  #faultsOf(nodes: VirtualCluster["nodes"]): readonly RunnerFaults[] {
    const all = nodes.flatMap(({ process }) => (process?.isAlive === true ? runnerFaultsOf(process.clock) : []));
    for (const faults of all) this.#struck.add(faults);
    return all;
  }

  #cause(mishap: Mishap): Strike {
    return () => {
      const all = this.#faultsOf(this.#cluster.nodes);
      for (const faults of all) faults.mishap = mishap;
      return { target: "a call on each node", end: () => all.forEach((faults) => (faults.mishap = null)) };
    };
  }

  readonly #preventLoading: Strike = (random) => {
    const node = random.pick(this.#cluster.nodes);
    const [faults] = this.#faultsOf([node]);
    if (faults === undefined) return null;
    faults.isUnloadable = true;
    for (const runner of faults.living) runner.kill();
    return { target: `node ${node.id}`, end: () => void (faults.isUnloadable = false) };
  };
}
