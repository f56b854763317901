import type { Command } from "commander";

import { nameNodes, QuorateError, showDuration } from "@quorate/base";
import {
  type AskNode,
  placementRequestCodec,
  type StepStatus,
  type GroupState,
  type PlacementStatus,
  placementStatusCodec,
  showNote,
  TOPICS,
} from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import { type ClusterView, createAskNode, readAvailableView } from "@quorate/cluster";
import { describeState, findGroup, GROUP_ARGUMENT } from "./group.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../shared/options.ts";
import { print, printJson, printMessage } from "../shared/output.ts";

/** Adds the commands `quorate placement status` and `explain`. */
export function addPlacement(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("placement");
  withCommon(
    group
      .command("status")
      .description("show which data and leaders move between nodes now, and what prevents others from moving"),
  ).action(async (options: CommonOptions) => {
    const { status } = await read(options, 0);
    if (options.json) printJson(status);
    else for (const line of describeStatus(status)) print(line);
  });
  withCommon(group.command("explain").description("explain which nodes have the data of a group, and why"))
    .argument(...GROUP_ARGUMENT)
    .action(async (number: number, options: CommonOptions) => {
      const { status, cluster } = await read(options, number);
      const state = findGroup(cluster.groups, number);
      const notes = status?.notes.filter(({ groups }) => groups.includes(number)).map(({ text }) => text) ?? [];
      if (options.json) printJson({ group: number, lastStep: status?.lastStep ?? null, notes });
      else for (const line of explainGroup(state, status?.lastStep ?? null, notes)) print(line);
    });
}

function read(
  options: CommonOptions,
  group: number,
): Promise<{ readonly cluster: ClusterView; readonly status: PlacementStatus | null }> {
  return withCluster(options, async (quorate) => {
    const cluster = await readAvailableView(quorate, timeoutOf(options), printMessage);
    return { cluster, status: await readPlacementStatus(quorate, cluster, group) };
  });
}

/**
 * Returns the status of the node that controls the placement; null if there is none.
 *
 * @param group - the group whose last step to return (`PlacementStatus.lastStep`); 0 for none.
 */
export async function readPlacementStatus(
  quorate: Quorate,
  { view }: Pick<ClusterView, "view">,
  group: number,
): Promise<PlacementStatus | null> {
  const ask = createAskNode(quorate.client);
  const answers = await Promise.all(
    view.nodes.filter(({ report }) => report !== null).map(({ node }) => askOne(ask, node, group)),
  );
  return answers.reduce((best, status) => (status !== null && status.token > (best?.token ?? 0) ? status : best), null);
}

async function askOne(ask: AskNode, node: number, group: number): Promise<PlacementStatus | null> {
  const askFor = async (namesNodes: boolean): Promise<PlacementStatus> =>
    placementStatusCodec.decode(await ask(node, TOPICS.placement, placementRequestCodec.encode({ group, namesNodes })));
  try {
    return await askFor(true);
  } catch (error) {
    // A node of 0.9.0 refuses this form of the request.
    if (!(error instanceof QuorateError) || error.code !== "BAD_COMMAND") return null;
    return askFor(false).then(withNodesFromWords, () => null);
  }
}

/** The notes of 0.9.0 name their node only in words. */
function withNodesFromWords(status: PlacementStatus): PlacementStatus {
  const notes = status.notes.map((note) => {
    const node = /\bnode (\d+)/u.exec(note.text)?.[1];
    return node === undefined || note.groups.length === 0 ? note : { ...note, node: Number(node) };
  });
  return { ...status, notes };
}

/** Returns the lines that `quorate placement status` prints. */
export function describeStatus(status: PlacementStatus | null): readonly string[] {
  if (status === null) {
    return [
      "no node controls the placement now. If there are groups to place, or a node to empty, one begins within half a minute, as long as the main group has a leader",
    ];
  }
  const { node, planAgeMs, problem, steps, notes } = status;
  const age = planAgeMs === null ? "it has made no plan yet" : `its last plan is ${showDuration(planAgeMs)} old`;
  return [
    `node ${node} controls the placement; ${age}`,
    ...(problem === "" ? [] : [`the last attempt failed: ${problem}`]),
    ...steps.map((step) => `group ${step.group}: ${step.why}${describeRefusal(step)}`),
    ...notes.map(showNote),
    ...(planAgeMs !== null && steps.length === 0 && notes.length === 0 ? ["nothing has to move"] : []),
  ];
}

/** Returns the lines that `quorate placement explain` prints. */
export function explainGroup(
  state: GroupState,
  lastStep: StepStatus | null,
  notes: readonly string[],
): readonly string[] {
  const { group, leader, voters } = state;
  const leads = leader === 0 ? "no node leads" : `node ${leader} leads`;
  return [
    `group ${group}: ${leads}; voters on ${nameNodes(voters.map(({ member }) => member.node))}; ${describeState(state)}`,
    lastStep === null
      ? "the node that controls the placement has not changed it"
      : `${showDuration(lastStep.ageMs)} ago: ${lastStep.why}${describeRefusal(lastStep)}`,
    ...notes.map((note) => `now: ${note}`),
  ];
}

function describeRefusal({ refusal }: StepStatus): string {
  return refusal === "" ? "" : ` (not carried out: ${refusal})`;
}
