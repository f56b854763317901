/** The orders of an operator that change the leader. */
import { DO_NOTHING, type FaultDefinition } from "./strike.ts";

/** Asks the leader to transfer its leadership to another node. */
export const transfer: FaultDefinition = {
  strike: ({ cluster: { nodes }, group: { operator }, node }) => {
    operator.transferTo(node === operator.leader() ? (node.id % nodes.length) + 1 : node.id);
    return DO_NOTHING;
  },
  describe: ({ node, ofGroup }) =>
    `the operator transfers leadership${ofGroup} to ${node} or, if that leads, to the next node`,
};

/** Asks the leader to step down. */
export const stepDown: FaultDefinition = {
  strike: ({ group: { operator } }) => {
    operator.stepDown();
    return DO_NOTHING;
  },
  describe: ({ leader }) => `the operator tells ${leader} to step down`,
};
