import { DISK_REPLACEMENTS } from "../facts/fault-effects.ts";
import type { Fault } from "../facts/fault.ts";
import { describeDuration, DO_NOTHING, type FaultDefinition } from "./strike.ts";

/** Makes some commands of the keyed machine exhaust the stack of one node, of all others, or of all. */
export const shortStack: FaultDefinition = {
  strike: ({ world, node, fault }) => {
    // If a member loses its disk before it has renounced a step, only an operator can skip the step.
    if (world.config.kinds.some((kind) => kind === "read-error" || DISK_REPLACEMENTS.includes(kind))) return DO_NOTHING;
    const all = world.nodes.map(({ id }) => id);
    return world.shortStacks.strike([all, [node.id], all.filter((id) => id !== node.id)][choiceOf(fault)]!);
  },
  describe: ({ node }, fault) =>
    `some commands exhaust the stack of ${["all nodes", node, `all nodes but ${node}`][choiceOf(fault)]} ${describeDuration(fault)}`,
};

function choiceOf({ randomBits }: Fault): number {
  return randomBits % 3;
}
