import type { Fault } from "../world/facts/fault.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import type { ClientMachine } from "../world/virtual-world.ts";
import { isLogWrite, starveProcess } from "./crash.ts";
import { cutLinks, pauseProcess } from "./effects.ts";
import { undoAll, type FaultDefinition, describeDuration, DO_NOTHING, MISSED, type Undo } from "./strike.ts";

/** Stops a client process for a while. */
export const clientStop: FaultDefinition = {
  coverageEvent: "client process stopped",
  strike: ({ cluster, client }) => (client.isSpared ? MISSED : pauseProcess(cluster, client)),
  describe: ({ client }, fault) => `${client} stops ${describeDuration(fault)}`,
};

/**
 * Kills a client process abruptly and starts another one. Half of the time its machine loses power
 * too, so that no operating system closes its connections.
 */
export const clientDeath: FaultDefinition = {
  coverageEvent: "client replaced after its death",
  strike: ({ cluster, client, fault: { randomBits } }) => {
    if (client.replace === undefined || client.isSpared) return MISSED;
    if (losesPower(randomBits)) cluster.network.setPowerLost(client.address, true);
    client.replace();
    return DO_NOTHING;
  },
  describe: ({ client }, { randomBits }) =>
    `${client} ${losesPower(randomBits) ? "loses power" : "dies"} and is replaced by a new client`,
};

function losesPower(randomBits: number): boolean {
  return randomBits % 2 === 1;
}

/** Cuts a client off from one node. */
export const clientCut: FaultDefinition = {
  coverageEvent: "client cut off from a node",
  strike: ({ client, node }) => cutLinks(node, [client]),
  describe: ({ client, node }, fault) => `${client} and ${node} are cut off from each other ${describeDuration(fault)}`,
};

/**
 * Waits until a node passes a client's request on to the leader, and then cuts all links from other nodes to it. So the
 * request is applied, and the node never learns that.
 */
export const relayDeaf: FaultDefinition = {
  strike: ({ cluster }) => {
    let heal = DO_NOTHING;
    const disarm = cluster.whenReached("requests-passed-on", (relay) => {
      const others = cluster.nodes.filter((node) => node !== relay);
      heal = undoAll(...others.map(({ address }) => cluster.network.cut(address, relay.address)));
    });
    return undoAll(disarm, () => heal());
  },
  describe: (_names, fault) =>
    `the next node that passes a request on to the leader hears no other node ${describeDuration(fault)}`,
};

/** Cuts all links to a client, but no link from it. So replies pile up at the nodes. */
export const clientDeaf: FaultDefinition = {
  coverageEvent: "client that receives nothing",
  strike: ({ cluster, client }) =>
    undoAll(...cluster.nodes.map(({ address }) => cluster.network.cut(address, client.address))),
  describe: ({ client }, fault) => `nothing reaches ${client} ${describeDuration(fault)}`,
};

/** Cuts all links from a client, but no link to it. */
export const clientMute: FaultDefinition = {
  coverageEvent: "client that reaches no node",
  strike: ({ cluster, client }) =>
    undoAll(...cluster.nodes.map(({ address }) => cluster.network.cut(client.address, address))),
  describe: ({ client }, fault) => `nothing that ${client} sends arrives ${describeDuration(fault)}`,
};

/** Limits the bandwidth of a client. */
export const clientSlow: FaultDefinition = {
  coverageEvent: "client with little bandwidth",
  strike: ({ cluster, client, fault }) => cluster.network.limitBandwidth(client.address, bytesPerMs(fault.randomBits)),
  describe: ({ client }, fault) =>
    `the connections of ${client} carry only ${bytesPerMs(fault.randomBits)} bytes per millisecond ${describeDuration(fault)}`,
};

function bytesPerMs(randomBits: number): number {
  return [1, 4, 16, 64][randomBits % 4]!;
}

export function breakConnections({ world }: VirtualCluster, client: ClientMachine): void {
  client.process.enter(() => world.resetConnections(client));
}

/** Breaks all connections of a client repeatedly. */
export const clientReset: FaultDefinition = {
  coverageEvent: "connections of a client broken repeatedly",
  strike: ({ cluster, client, fault: { randomBits } }) =>
    repeatEvery(cluster, 20 + (randomBits % 400), () => breakConnections(cluster, client)),
  describe: ({ client }, fault) => `the connections of ${client} break repeatedly ${describeDuration(fault)}`,
};

/**
 * Makes nodes refuse all clients, as after a wrong tokens file was copied to them. Half of the time
 * these are all nodes, otherwise one or two. The fault waits for their next write to the log: replies and
 * events are then due, while a client that sends first would lose its connection before there are any.
 */
export const clientDenied: FaultDefinition = {
  strike: ({ cluster, node, peer, fault }) => {
    const nodes = deniesEverywhere(fault) ? cluster.nodes : [node, peer];
    let restore = DO_NOTHING;
    const disarm = cluster.whenDiskOperates(
      (writer, operation) => nodes.includes(writer) && isLogWrite(operation),
      () => (restore = undoAll(...nodes.flatMap(({ id }) => cluster.tokensFiles.get(id)?.deny() ?? []))),
    );
    return undoAll(disarm, () => restore());
  },
  describe: ({ node, peer }, fault) => {
    const nodes = deniesEverywhere(fault) ? "all nodes" : node === peer ? node : `${node} and ${peer}`;
    return `the tokens file of ${nodes} is wrong from the next write to the log on, ${describeDuration(fault)}, so that clients are refused`;
  },
};

function deniesEverywhere({ randomBits }: Fault): boolean {
  return randomBits % 2 === 0;
}

/**
 * Gives a client little processor time: some turns of its event loop and some readings of its
 * clocks take too long.
 */
export const clientStarved: FaultDefinition = {
  coverageEvent: "client with little processor time",
  strike: ({ cluster, client, fault: { randomBits } }) =>
    undoAll(starveProcess(cluster, client, randomBits), client.process.clocks.slowDownReadings(randomBits % 100)),
  describe: ({ client }, fault) => `${client} gets little processor time ${describeDuration(fault)}`,
};

/** Corrects the wall clock of a client by up to 500 ms repeatedly. */
export const clientClockSteps: FaultDefinition = {
  coverageEvent: "wall clock of a client corrected repeatedly",
  strike: ({ cluster, client, fault: { randomBits } }) => {
    const stepMs = [-500, -25, 25, 500][randomBits % 4]!;
    return repeatEvery(cluster, 100 + ((randomBits >>> 2) % 1000), () => client.process.clocks.jumpWallClock(stepMs));
  },
  describe: ({ client }, fault) => `the wall clock of ${client} is corrected repeatedly ${describeDuration(fault)}`,
};

/** Runs `act` immediately, and again every `everyMs`, until the returned function is called. */
function repeatEvery({ time }: VirtualCluster, everyMs: number, act: () => void): Undo {
  let isOver = false;
  const runAgain = (): void => {
    if (isOver) return;
    act();
    time.after(everyMs, runAgain);
  };
  runAgain();
  return () => {
    isOver = true;
  };
}
