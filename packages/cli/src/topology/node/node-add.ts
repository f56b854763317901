import { setTimeout as delay } from "node:timers/promises";

import { QuorateError } from "@quorate/base";
import type { Member, Members } from "@quorate/paxos";
import {
  type AskNode,
  findMissingMachine,
  type Forecast,
  type GroupState,
  type NodeReport,
  nodeReportCodec,
  stepCodec,
  TOPICS,
} from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { changeNodeState, createAskNode, readClusterView, readForecast } from "@quorate/cluster";
import { withChange } from "../change.ts";
import { showForecast } from "./node-forecast.ts";
import { type CommonOptions, deadlineOf, timeoutOf } from "../../shared/options.ts";

const POLL_MS = 200;

/**
 * Makes a node a non-voter of the main group, and waits until it has registered in the catalog.
 * From then on, it can get replicas of all groups. If the node has lost a disk that had a vote in the
 * main group, waits until the new disk votes there. Returns the text that the command prints.
 *
 * @throws QuorateError `DEADLINE` if this takes longer than `--timeout`. The message says what is
 * still missing. The error of `findMissingMachine` if the node was added, but can get no data.
 */
export function addNodeToCluster(node: number, options: CommonOptions): Promise<string> {
  return withChange(options, "node list", async (quorate) => {
    const endMs = deadlineOf(timeoutOf(options));
    const addition = new NodeAddition(quorate, node, options);
    for (;;) {
      const missing = await addition.takeNextStep();
      if (missing === "" && !addition.hasChanged) return `node ${node} is a member already: nothing was changed`;
      if (missing === "") return `node ${node} was added. ${showForecast(addition.forecast)}`;
      if (performance.now() > endMs)
        throw new QuorateError("DEADLINE", `node ${node} was not added yet: ${missing}`, { outcome: "unknown" });
      await delay(POLL_MS);
    }
  });
}

/** Adds one node to the cluster, step by step. */
class NodeAddition {
  hasChanged = false;
  forecast: Forecast = { kind: "unknown" };
  readonly #quorate: Quorate;
  readonly #node: number;
  readonly #options: CommonOptions;
  /**
   * If the lost disk of the node had a vote in the main group: how many voters the group had before
   * this vote was taken away; else 0.
   */
  #voterCount = 0;

  constructor(quorate: Quorate, node: number, options: CommonOptions) {
    this.#quorate = quorate;
    this.#node = node;
    this.#options = options;
  }

  /**
   * Takes the next step to add the node. Returns what is still missing; empty if the node was added.
   */
  async takeNextStep(): Promise<string> {
    const node = this.#node;
    const { catalog, view, groups } = await readClusterView(this.#quorate, timeoutOf(this.#options));
    const ask = createAskNode(this.#quorate.client);
    const report = await askReport(ask, node);
    if (report === null) return "it does not answer. Start it with --join";
    const main = groups.find(({ group }) => group === MAIN_GROUP);
    if (main === undefined || main.leader === 0) return "the main group has no leader. See quorate status";
    const { members } = main.membership;
    if (members.voters.some((voter) => voter.node === node && voter.incarnation !== report.incarnation))
      this.#voterCount = members.voters.length;
    const target = withDisk(members, report, this.#voterCount);
    const entry = catalog.nodes.find((each) => each.node === node && each.incarnation === report.incarnation);
    if (entry?.state === "removed")
      return "its disk was removed. Stop it, move its data folder aside, and start it with --join";
    this.hasChanged ||= target !== null || entry?.state !== "up";
    if (target !== null) return startChange(ask, main, target, node);
    if (entry?.life !== report.life) return "it has not registered yet";
    if (main.voters.some(({ member, hasCaughtUp }) => member.node === node && !hasCaughtUp))
      return "it cannot vote in the main group before it has all data. To continue to wait, run the command again";
    if (entry.state !== "up") await changeNodeState(this.#quorate, node, "up", timeoutOf(this.#options));
    const lack = findMissingMachine(view, node);
    if (lack !== null)
      throw new QuorateError(lack.code, `node ${node} is a member. ${lack.message}`, { outcome: "applied" });
    if (this.hasChanged) this.forecast = await readForecast(node, { catalog, view, groups }, ask);
    return "";
  }
}

async function askReport(ask: AskNode, node: number): Promise<NodeReport | null> {
  try {
    return nodeReportCodec.decode(await ask(node, TOPICS.report, new Uint8Array(0)));
  } catch {
    return null;
  }
}

async function startChange(ask: AskNode, main: GroupState, target: Members, node: number): Promise<string> {
  const { leader, membership } = main;
  const why = `an operator adds node ${node}`;
  const step = { kind: "change", group: MAIN_GROUP, leader, slot: membership.slot, why, target } as const;
  try {
    await ask(leader, TOPICS.step, stepCodec.encode(step));
    return "it gets the data of the main group";
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/**
 * Returns the new members of a group after a node was added with its present disk; null if the node
 * is a member with this disk and the right role already. A new node becomes a non-voter. A node that
 * has lost its disk keeps its role.
 *
 * @param voterCount - how many voters the group had before the lost disk of the node was replaced; 0
 * if that disk had no vote. The first step of the replacement takes the vote away from the lost disk.
 * If the leader changes before the second step, the new disk must still get this vote.
 */
export function withDisk(
  members: Members,
  { node, incarnation }: Pick<NodeReport, "node" | "incarnation">,
  voterCount: number,
): Members | null {
  const { voters, nonVoters } = members;
  const known = [...voters, ...nonVoters].find((member) => member.node === node);
  const hasVote = voters.some((member) => member.node === node);
  const getsVote = hasVote || voters.length < voterCount;
  if (known?.incarnation === incarnation && hasVote === getsVote) return null;
  const added: Member = { node, incarnation, zone: known?.zone ?? 0 };
  const replaceIn = (list: readonly Member[], isListed: boolean): readonly Member[] =>
    [...list.filter((member) => member.node !== node), ...(isListed ? [added] : [])].sort(
      (one, other) => one.node - other.node,
    );
  return { ...members, voters: replaceIn(voters, getsVote), nonVoters: replaceIn(nonVoters, !getsVote) };
}
