import type { Fault } from "../facts/fault.ts";
import type { SimulatedNode } from "../world/simulated-node.ts";
import type { World } from "../world/world.ts";
import { pauseProcess } from "./crash.ts";
import { describeDuration, DO_NOTHING, type FaultDefinition, once, type Undo, undoAll } from "./strike.ts";

/** How long the fault waits for its moment. */
const ARMED_MS = 1000;
/** The moment of a run that aims at none. */
const DEFAULT_MOMENT = "opened";

interface Effect {
  readonly words: string;
  begin(world: World, node: SimulatedNode, randomBits: number): Undo;
}

const EFFECTS: readonly Effect[] = [
  {
    words: "is killed",
    begin: (_world, node) => {
      node.kill();
      return () => node.start();
    },
  },
  {
    words: "loses power",
    begin: (_world, node, randomBits) => {
      node.losePower(randomBits);
      return () => node.start();
    },
  },
  { words: "stops", begin: (world, node) => pauseProcess(world, node) },
  {
    words: "is isolated",
    begin: ({ network, nodes }, { id }) =>
      undoAll(
        ...nodes.flatMap((other) => (other.id === id ? [] : [network.cut(id, other.id), network.cut(other.id, id)])),
      ),
  },
];

function effectOf({ randomBits }: Fault): Effect {
  return EFFECTS[randomBits % EFFECTS.length]!;
}

/** Hits the next node that reaches the run's moment: right after that step, or up to 3 ms later. */
export const atMoment: FaultDefinition = {
  strike: ({ world, fault }) => {
    let isOver = false;
    let end = DO_NOTHING;
    const disarm = world.whenReached(world.config.moment ?? DEFAULT_MOMENT, (node) =>
      world.time.after([0, 0, 1, 3][(fault.randomBits >>> 4) % 4]!, () => {
        if (isOver) return;
        world.coverage.hit("fault at a named moment");
        end = once(effectOf(fault).begin(world, node, fault.randomBits));
        world.time.after(fault.forMs, end);
      }),
    );
    return () => {
      isOver = true;
      disarm();
      end();
    };
  },
  durationMs: ({ forMs }) => ARMED_MS + forMs,
  describe: (_names, fault) =>
    `the next node that reaches the moment of this run ${effectOf(fault).words} ${describeDuration(fault)}`,
};
