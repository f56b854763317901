import { type GroupState, MAIN_GROUP } from "./groups.ts";

/** With the default limits of a node, each group with more data than this has a snapshot. */
const WITHOUT_SNAPSHOT_BYTES_MAX = 64 << 20;

/**
 * Returns the same groups, with a size for those that report none.
 *
 * Nodes up to 0.6.0 know the size of a state only from its newest snapshot, and a small group has none until one
 * of its replicas is copied. If such groups counted as empty, each copy would seem to make its node
 * much fuller, and new nodes would get too few replicas. Keys are spread over the groups by a hash.
 * So a group without a snapshot is probably about as large as the other small groups.
 */
export function estimateSizes(groups: readonly GroupState[]): readonly GroupState[] {
  const small = groups.filter(
    ({ group, bytes }) => group !== MAIN_GROUP && bytes > 0 && bytes <= WITHOUT_SNAPSHOT_BYTES_MAX,
  );
  if (small.length === 0) return groups;
  const mean = small.reduce((sum, { bytes }) => sum + bytes, 0) / small.length;
  return groups.map((group) => (group.bytes === 0 && group.group !== MAIN_GROUP ? { ...group, bytes: mean } : group));
}
