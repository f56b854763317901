import type { Clock, QuorateError } from "@quorate/base";
import type { Replica } from "@quorate/log";

/**
 * Hands over the leadership of all groups that this node leads, so that clients need not wait for
 * elections. Gives up after `timeoutMs`.
 *
 * @param node - the id of this node.
 */
export async function handOverAll(
  clock: Clock,
  node: number,
  replicas: readonly Replica[],
  timeoutMs: number,
): Promise<void> {
  let cancelTimeout = (): void => undefined;
  const hasTimedOut = new Promise<void>((resolve) => (cancelTimeout = clock.after(timeoutMs, resolve)));
  await Promise.race([Promise.all(replicas.map((replica) => handOver(clock, node, replica))), hasTimedOut]);
  cancelTimeout();
}

/** Resolves once another node leads, or if no other voter can take over. */
async function handOver(clock: Clock, node: number, replica: Replica): Promise<void> {
  const { group, role, membership } = replica.state();
  const { slot: plannedAtSlot } = membership;
  if (role !== "leader") return;
  const others = membership.members.voters.filter((voter) => voter.node !== node);
  // Begin with a different voter in each group, so that the other nodes share the groups.
  const first = group % others.length;
  const hasEnded = new Promise<void>((resolve) =>
    replica.followLeader((leader) => {
      if (leader !== node) resolve();
    }),
  );
  for (const successor of [...others.slice(first), ...others.slice(0, first)]) {
    const error = await new Promise<QuorateError | null>((resolve) =>
      replica.transferTo(successor.node, resolve, { plannedAtSlot }),
    );
    if (error !== null) continue;
    clock.reached?.("hand-over-offered");
    return hasEnded;
  }
}
