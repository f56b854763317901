import { SECTOR_BYTES } from "@quorate/log";
import type { Process } from "../world/process.ts";
import type { VirtualNode } from "../virtual/virtual-node.ts";
import type { VirtualClient } from "../virtual/virtual-world.ts";
import type { Random } from "./random.ts";
import type { ScenarioRun, Strike, Strikes } from "./scenario.ts";

/** Returns the faults of machines and links that every cluster must survive. `nodes` may grow during the run. */
export function nodeFaults(nodes: readonly VirtualNode[]): Strikes {
  const onNode =
    (begin: (node: VirtualNode, random: Random, run: ScenarioRun) => () => void): Strike =>
    (random, run) => {
      const node = pickNode(nodes, random);
      return node.isUp ? { target: node.endpoint, end: begin(node, random, run) } : null;
    };
  return {
    kill: onNode((node, _, run) => crash([node], run, () => node.kill())),
    "power-loss": onNode((node, random, run) => crash([node], run, () => losePower(node, random))),
    blackout: (random, run) => {
      const running = nodes.filter(({ isUp }) => isUp);
      return { target: "all nodes", end: crash(running, run, (node) => losePower(node, random)) };
    },
    pause: onNode((node) => pause(node.process!)),
    "disk-stall": onNode((node) => node.disk.stall()),
    "wall-jump": onNode(({ clocks }, random) => {
      const ms = random.pick([-1, 1]) * random.pick([50, 2000, 3_600_000]);
      clocks.jumpWallClock(ms);
      return () => clocks.jumpWallClock(-ms);
    }),
    isolate: onNode((node, _, { world }) => world.cut(node, without(nodes, [node]))),
    "one-way": onNode((node, random, { world }) => world.cut(node, random.some(nodes), { isOneWay: true })),
    "slow-link": onNode((node, random, { world }) => world.delay(node, random.some(nodes), random.pick([5, 40, 200]))),
    split: (random, { world }) => {
      const side = random.some(nodes);
      return { target: side.map(({ endpoint }) => endpoint).join(" "), end: world.cut(side, without(nodes, side)) };
    },
  };
}

/** Returns the faults that clients survive. `clients` may change during the run. */
export function clientFaults(clients: readonly VirtualClient[]): Strikes {
  const onClient =
    (begin: (client: VirtualClient, nodes: VirtualNode[], run: ScenarioRun) => () => void): Strike =>
    (random, run) => {
      if (clients.length === 0) return null;
      const client = random.pick(clients);
      return { target: client.owner, end: begin(client, random.some([...run.world.nodes.values()]), run) };
    };
  return {
    "client-stop": onClient((client) => pause(client.process)),
    "client-cut": onClient((client, nodes, { world }) => world.cut(client, nodes)),
    "client-deaf": onClient((client, nodes, { world }) => world.cut(nodes, client, { isOneWay: true })),
    "client-slow": onClient((client, nodes, { world }) => world.delay(client, nodes, 100)),
  };
}

/** Half of the time, picks among the nodes that lead a group. */
function pickNode(nodes: readonly VirtualNode[], random: Random): VirtualNode {
  const leaders = nodes.filter(
    (node) => node.isUp && [...(node.assembled.host?.leaders().values() ?? [])].includes(node.id),
  );
  return random.pick(random.fraction() < 0.5 && leaders.length > 0 ? leaders : nodes);
}

function crash(nodes: readonly VirtualNode[], run: ScenarioRun, end: (node: VirtualNode) => void): () => void {
  for (const node of nodes) end(node);
  return () => {
    for (const node of nodes) if (!node.isUp) run.spawn(node.start());
  };
}

function losePower(node: VirtualNode, random: Random): void {
  node.losePower(() => random.pick([0, SECTOR_BYTES, SECTOR_BYTES, random.below(SECTOR_BYTES)]));
}

function pause(process: Process): () => void {
  process.stop();
  return () => process.resume();
}

function without<T>(all: readonly T[], some: readonly T[]): T[] {
  return all.filter((each) => !some.includes(each));
}
