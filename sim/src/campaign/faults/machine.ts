import { DISK_REPLACEMENTS, MEMBERSHIP_CHANGES } from "./fault-effects.ts";
import type { Fault, FaultKind } from "../../world/facts/fault.ts";
import type { Deviation } from "../model/impurity.ts";
import { describeDuration, DO_NOTHING } from "../../faults/strike.ts";
import type { ModelFault } from "./model-fault.ts";

/** Makes some commands of the keyed machine exhaust the stack of one node, of all others, or of all. */
export const shortStack: ModelFault = {
  strike: ({ cluster, node, fault }) => {
    // If a member loses its disk before it has renounced a step, only an operator can skip the step.
    if (cluster.config.kinds.some((kind) => kind === "read-error" || DISK_REPLACEMENTS.includes(kind)))
      return DO_NOTHING;
    const all = cluster.nodes.map(({ id }) => id);
    return cluster.shortStacks.strike([all, [node.id], all.filter((id) => id !== node.id)][choiceOf(fault)]!);
  },
  durationMs: shortStackMs,
  describe: ({ node }, fault) =>
    `some commands exhaust the stack of ${["all nodes", node, `all nodes but ${node}`][choiceOf(fault)]} ${describeDuration({ forMs: shortStackMs(fault) })}`,
};

/** Faults that could leave a group without a majority of equal states. */
const RIVALS_OF_IMPURITY: readonly FaultKind[] = [
  ...MEMBERSHIP_CHANGES,
  "members-mistake",
  "read-error",
  "short-stack",
];

/** Makes the keyed machine compute a wrong state or result on one node, once in each of its groups. */
export const impureMachine: ModelFault = {
  strike: ({ cluster, node, fault }) => {
    if (cluster.placement !== null || cluster.config.kinds.some((kind) => RIVALS_OF_IMPURITY.includes(kind)))
      return DO_NOTHING;
    for (const { id, impurity } of cluster.groups.slice(1)) {
      const voters = node.replicaOf(id)?.state().membership.members.voters.length ?? 0;
      // A snapshot can spread the wrong state, and two equal halves would halt the group.
      if (voters >= 3 && voters % 2 === 1) impurity.arm(node.id, deviationOf(fault, id));
    }
    return DO_NOTHING;
  },
  describe: ({ node }, fault) =>
    `the keyed machine of ${node} computes a wrong ${deviationOf(fault, 2)} once in group 2, and a wrong ${deviationOf(fault, 3)} in group 3`,
};

/** One of two groups gets a second key, which only an audit of the whole state can find. */
function deviationOf({ randomBits }: Fault, group: number): Deviation {
  return (["second key", "state", "second key", "result"] as const)[(randomBits + group) % 4]!;
}

/** Most faults are too short to meet a command of the keyed machine. */
function shortStackMs({ forMs }: Fault): number {
  return 1000 + forMs;
}

function choiceOf({ randomBits }: Fault): number {
  return randomBits % 3;
}
