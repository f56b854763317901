import type { ObservedRun } from "../facts/observer.ts";
import { type MachinesUnderTest, releasesOf } from "./machines-under-test.ts";
import type { SimulatedNode } from "./simulated-node.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** The parts of the simulated world that observers may read. */
interface ObservedWorld {
  readonly seed: number;
  readonly time: VirtualTime;
  readonly nodes: readonly SimulatedNode[];
  readonly systemUnderTest: MachinesUnderTest;
}

/** Returns the view of a run that observers get. */
export function createObservedRun(world: ObservedWorld, nodes: number, clients: number): ObservedRun {
  const { time, seed, systemUnderTest } = world;
  const node = (id: number): SimulatedNode => world.nodes[id - 1]!;
  return {
    seed,
    nodes,
    clients,
    machinesOf: (group) => releasesOf(systemUnderTest.machinesOf(group)).at(-1)!,
    get nowMs() {
      return time.nowMs;
    },
    clockMs: (id) => node(id).clocks.nowMs(),
    clockRate: (id) => node(id).clocks.rate,
    sleepCount: (id) => node(id).clocks.sleepCount,
    hasAlwaysKeptDriftBound: (id) => node(id).clocks.hasAlwaysKeptDriftBound,
    filePaths: (id) => node(id).disk.paths(),
    durableContent: (id, path) => node(id).disk.durableContent(path),
    isReadable: (id, path) => node(id).disk.isReadable(path),
  };
}
