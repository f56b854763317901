import { nameNodes } from "@quorate/base";
import { findDefinition, showFaultLine, type TargetNames } from "../../faults/strike.ts";
import type { InvolvedNodes } from "../../search/trace-recorder.ts";
import { type Fault, hitsLeader } from "../../world/facts/fault.ts";
import { MODEL_FAULTS } from "../faults/table.ts";

/** Returns the names of the targets for the description of a fault. */
function namesOf(fault: Fault, machines: number, clients: number, involvedNodes: InvolvedNodes | null): TargetNames {
  const ofGroup = involvedNodes === null || involvedNodes.group === 1 ? "" : ` of group ${involvedNodes.group}`;
  const leader =
    involvedNodes === null
      ? "the leader"
      : involvedNodes.leaderAtStart > 0
        ? `node ${involvedNodes.leaderAtStart} (the leader${ofGroup})`
        : `the leader${ofGroup} (there was none)`;
  const nodeName = `node ${(fault.node % machines) + 1}`;
  return {
    ofGroup,
    leader,
    node: hitsLeader(fault) && involvedNodes?.leaderAtStart !== 0 ? leader : nodeName,
    peer: `node ${(fault.peer % machines) + 1}`,
    client: `client ${(fault.node % clients) + 1}`,
  };
}

/**
 * Describes a fault in one line of plain language: when it strikes, what it does, and to which
 * nodes or clients.
 *
 * @param machines - the number of machines in the run.
 * @param clients - the number of clients that run at a time.
 * @param involvedNodes - the nodes that the fault involved in a run; null before a run.
 */
export function showFault(
  fault: Fault,
  atMs: number,
  machines: number,
  clients: number,
  involvedNodes: InvolvedNodes | null = null,
): string {
  const words = findDefinition(MODEL_FAULTS, fault).describe(namesOf(fault, machines, clients, involvedNodes), fault);
  const unmentionedNodes =
    involvedNodes?.hitLater.filter((id) => !new RegExp(`\\bnode ${id}\\b`, "u").test(words)) ?? [];
  const who = unmentionedNodes.length === 0 ? "" : ` (${nameNodes(unmentionedNodes)})`;
  return showFaultLine(atMs, words + who);
}
