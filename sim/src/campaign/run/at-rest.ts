import type { VirtualNode } from "../../world/virtual-node.ts";

/**
 * Names a queue, window or quota of a node that is not at its idle value; undefined if there is none. All clients must
 * have ended.
 */
export function findBusyGauge(node: VirtualNode): string | undefined {
  const gauges: [name: string, excess: number][] = [];
  for (const replica of node.replicas) {
    const { group, role, leader, waiting, waitingBytes, undecided, watchers, counters } = replica.status();
    // A replica that its group has left behind may wait for ever.
    if (role === "removed" || leader === 0) return undefined;
    gauges.push(
      [`waiting commands in group ${group}`, waiting],
      [`bytes of waiting commands in group ${group}`, waitingBytes],
      [`undecided batches in group ${group}`, undecided],
      [`waiting reads in group ${group}`, counters["reads-waiting"]!],
      [`open requests in group ${group}`, counters["requests-open"]!],
      [`watchers of ended clients in group ${group}`, watchers - (node.running?.replicas.ownWatchCount(group) ?? 0)],
    );
  }
  // A count below zero is wrong too, but more watches may be open than the replica still serves.
  const busy = gauges.find(([name, excess]) => (name.startsWith("watchers") ? excess > 0 : excess !== 0));
  return busy && `node ${node.id} has ${busy[1]} ${busy[0]}`;
}

/** Describes the requests that a node has not answered; undefined if there are none. */
export function findOpenRequests(node: VirtualNode): string | undefined {
  const count = node.running?.node.clients.openRequests() ?? 0;
  return count === 0 ? undefined : `node ${node.id} has not answered ${count} requests`;
}
