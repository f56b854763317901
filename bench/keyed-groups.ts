import type { GroupState } from "@quorate/placement";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { Quorate } from "quorate";
import { CatchUp } from "../packages/cluster/src/groups/catch-up.ts";
import { type ClusterView, readClusterView } from "../packages/cluster/src/groups/cluster-view.ts";
import { pause } from "../packages/cli/src/tools/bench/load.ts";

const POLL_MS = 500;
const READ_TIMEOUT = { timeoutMs: 10_000 };
/** After so many failures in a row, the cluster is broken. */
const FAILURES_MAX = 30;

/** Where the replicas of the keyed groups are. The main group is not included. */
export interface KeyedGroups {
  readonly groups: readonly GroupState[];
  readonly view: ClusterView["view"];
}

/** Asks all nodes about their replicas, again and again until `isDone` returns true. */
export async function waitForGroups(
  quorate: Quorate,
  isDone: (keyed: KeyedGroups) => boolean,
  pollMs: number = POLL_MS,
): Promise<KeyedGroups> {
  for (let failures = 0; ;) {
    try {
      const { groups, view } = await readClusterView(quorate, READ_TIMEOUT);
      const keyed = { groups: groups.filter(({ group }) => group >= FIRST_KEYED_GROUP), view };
      failures = 0;
      if (isDone(keyed)) return keyed;
    } catch (error) {
      // While a new leader is elected, a read may fail.
      if (++failures === FAILURES_MAX) throw error;
    }
    await pause(pollMs);
  }
}

/**
 * Waits until a node that was started again has all entries that it missed, as `quorate member wait`
 * does. Until then, the failure of another node would be a second failure at the same time.
 *
 * @param count - the number of keyed groups.
 */
export async function waitForCatchUp(quorate: Quorate, node: number, count: number): Promise<void> {
  const catchUp = new CatchUp(node);
  await waitForGroups(quorate, (keyed) => areWhole(keyed, count) && catchUp.findIncomplete(keyed.view).length === 0);
}

/**
 * Returns whether there are `count` groups with three voters each, and all replicas have caught up.
 */
export function areWhole({ groups }: KeyedGroups, count: number): boolean {
  return (
    groups.length === count &&
    groups.every(
      ({ voters, nonVoters }) =>
        voters.length === 3 && nonVoters.length === 0 && voters.every(({ hasCaughtUp }) => hasCaughtUp),
    )
  );
}

/** Returns the nodes that have a replica of a group. */
export function nodesOf({ voters, nonVoters }: GroupState): readonly number[] {
  return [...voters, ...nonVoters].map(({ member }) => member.node);
}

/**
 * Returns how many bytes each node has.
 *
 * @param sizes - the size of each group.
 */
export function bytesByNode({ groups }: KeyedGroups, sizes: ReadonlyMap<number, number>): ReadonlyMap<number, number> {
  const bytes = new Map<number, number>();
  for (const group of groups)
    for (const node of nodesOf(group)) bytes.set(node, (bytes.get(node) ?? 0) + (sizes.get(group.group) ?? 0));
  return bytes;
}
