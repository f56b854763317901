import { adviseOnFullDisk } from "@quorate/client";
import { forecastMainGroup, type MainGroupForecast } from "@quorate/placement";
import type { ReplicaReport } from "@quorate/sdk/browser";
import { parseNodeIds } from "@quorate/sdk";
import type { ObservedCluster, ProcessState } from "./observed.ts";

/** The state of the cluster in one sentence, and what to do about it. */
export interface Verdict {
  readonly mood: "good" | "warn" | "bad";
  readonly sentence: string;
  readonly advice: string;
  /** Problems that an operator should solve, one sentence each. */
  readonly problems: readonly string[];
}

const NUMBER_WORDS = ["No", "One", "Two", "Three", "Four", "Five", "Six", "Seven", "Eight", "Nine"];

export const TOKEN_REFUSED =
  "The nodes refused that token: it is unknown, or it may not read this page. Make one with: quorate token add NAME --admin";

/** What brings back a node in each state of its process. One that runs is still starting. */
const REMEDIES: Readonly<Record<ProcessState, (nodes: string) => string>> = {
  frozen: (nodes) => `thaw node ${nodes}`,
  "cut-off": (nodes) => `reconnect node ${nodes}`,
  ended: (nodes) => `start node ${nodes} again`,
  runs: (nodes) => `wait for node ${nodes}`,
};

/** Derives the state of the cluster from the reports of its nodes. */
export function judge(cluster: Pick<ObservedCluster, "leader" | "nodes" | "processes" | "refusesToken">): Verdict {
  if (cluster.refusesToken) {
    const advice = "It was revoked, or is no longer an administrator’s. Reload the page to enter another one.";
    return { mood: "bad", sentence: "This token may not read the state of the nodes.", advice, problems: [] };
  }
  const { leader } = cluster;
  const nodes = [...cluster.nodes.values()];
  const reports = nodes.flatMap(({ report }) => (report === null ? [] : [report]));
  const latestReport = leader?.report ?? reports.find(({ voters }) => voters !== undefined);
  const voters = latestReport?.voters === undefined ? nodes.map(({ id }) => id) : parseNodeIds(latestReport.voters);
  const members = [...voters, ...parseNodeIds(latestReport?.nonVoters)];
  const running = reports.filter(({ node }) => (cluster.processes?.[node] ?? "runs") === "runs");
  const forecast = forecastMainGroup(voters, running);
  const missing = members.filter((id) => forecast.members.every(({ node }) => node !== id));
  const problems = [...new Set(nodes.flatMap(({ id, report }) => (report === null ? [] : findProblems(id, report))))];
  for (const { node, role } of running)
    if (role === "removed" && members.includes(node))
      problems.push(`Node ${node} runs, but its disk is not a member, so it has no vote. See: quorate status.`);

  if (forecast.spareNodes < 0 || leader === null || missing.includes(leader.id))
    return { mood: "bad", ...explainStop(forecast, voters, missing, cluster.processes), problems };
  const isImpaired =
    forecast.members.some(({ obstacle }) => obstacle !== "none") ||
    running.some(({ unreachableNodes }) => parseNodeIds(unreachableNodes).some((peer) => members.includes(peer)));
  const advice = adviceFor(forecast.spareNodes, missing.length > 0 || isImpaired, reports);
  const stopped = new Set(reports.flatMap(({ stoppedMachines }) => stoppedMachines?.split("\n") ?? []));
  if (stopped.size > 0) {
    const names = [...stopped].map((name) => `"${name}"`).join(" and ");
    const subject = stopped.size === 1 ? `Machine ${names} is` : `Machines ${names} are`;
    const absence = ` Node ${missing.join(" and ")} ${missing.length === 1 ? "is" : "are"} missing. ${advice}`;
    const rest = `Keys, locks and the other machines go on.${missing.length > 0 ? absence : ""}`;
    return { mood: "bad", sentence: `${subject} stopped.`, advice: rest, problems };
  }
  if (missing.length > 0) {
    return {
      mood: "warn",
      sentence: `Node ${missing.join(" and ")} ${missing.length === 1 ? "is" : "are"} missing. The others go on, and node ${leader.id} leads.`,
      advice,
      problems,
    };
  }
  const countWord = NUMBER_WORDS[members.length] ?? String(members.length);
  return {
    mood: problems.length > 0 || isImpaired ? "warn" : "good",
    sentence: `${countWord === "One" ? "The node works" : `All ${countWord.toLowerCase()} nodes work`}, and node ${leader.id} leads.`,
    advice,
    problems,
  };
}

function explainStop(
  { needed, spareNodes }: MainGroupForecast,
  voters: readonly number[],
  missing: readonly number[],
  processes: ObservedCluster["processes"],
): Pick<Verdict, "sentence" | "advice"> {
  if (spareNodes >= 0)
    return {
      sentence: "The nodes elect a new leader.",
      advice: "Writes wait for a moment. Nothing that was acknowledged is lost.",
    };
  const missingVoters = missing.filter((id) => voters.includes(id));
  const workingCount = voters.length - missingVoters.length;
  if (workingCount >= needed)
    return {
      sentence: "Too few nodes can store writes.",
      advice: `Writes need ${needed} nodes that reach each other, and have a working disk and free space. Nothing is lost.`,
    };
  return {
    sentence: `Only ${workingCount} of ${voters.length} nodes work together.`,
    advice: `Writes wait until ${needed} nodes do. ${adviseOnReturn(missingVoters, processes)}; nothing is lost.`,
  };
}

/** Says how to get one of these nodes back. Without `quorate up`, a silent node has probably ended. */
export function adviseOnReturn(nodes: readonly number[], processes: ObservedCluster["processes"]): string {
  const steps = Object.entries(REMEDIES).flatMap(([state, remedy]) => {
    const inState = nodes.filter((node) => (processes?.[node] ?? "ended") === state);
    return inState.length === 0 ? [] : [remedy(inState.join(" or "))];
  });
  return capitalize(steps.join(", or "));
}

function capitalize(text: string): string {
  return text.replace(/^./u, (first) => first.toUpperCase());
}

/**
 * Says how many nodes may fail now.
 *
 * @param spare - how many voters of the main group may fail.
 * @param isNodeMissing - whether a node or a link has failed already, or a node cannot store writes.
 */
function adviceFor(
  spare: number,
  isNodeMissing: boolean,
  reports: readonly Pick<ReplicaReport, "groups" | "groupProblem" | "groupsLackingCopies">[],
): string {
  if (spare === 0)
    return isNodeMissing
      ? "If one more fails, writes stop until it is back."
      : "None of them may fail: add a third node.";
  const hasKeyedGroups = reports.some(({ groups = 0 }) => groups > 0);
  const isKeyedGroupDown = reports.some(({ groupProblem = "" }) => groupProblem !== "");
  const lacksCopies = reports.some(({ groupsLackingCopies = 0 }) => groupsLackingCopies > 0);
  if (isKeyedGroupDown || lacksCopies || (hasKeyedGroups && isNodeMissing))
    return "If a node fails now, some keyed state machines may stop until it is back.";
  if (isNodeMissing) return `${spare} more may fail.`;
  // Each keyed group has only three replicas, however many nodes there are.
  const some = spare === 1 || hasKeyedGroups ? "Any one of them" : `Any ${spare} of them`;
  return `${some} may fail. The others go on, and no acknowledged write is lost.`;
}

function findProblems(id: number, report: Readonly<Record<string, string | number | undefined>>): readonly string[] {
  const problems: string[] = [];
  if (report["stopProblems"])
    for (const line of String(report["stopProblems"]).split("\n")) problems.push(capitalize(line));
  if (report["failure"]) problems.push(`Node ${id} has failed: ${report["failure"]}`);
  if (report["diskFull"] === 1) problems.push(`Node ${id}: the disk is full: ${adviseOnFullDisk(report)}.`);
  if (report["diskStalled"] === 1) problems.push(`Node ${id}: the disk completes no writes. Check or replace it.`);
  if (report["avoidsLeading"]) problems.push(`Node ${id} avoids leading, because ${report["avoidsLeading"]}.`);
  if (report["memory"] === "low") problems.push(`Node ${id}: memory is running low.`);
  if (report["memory"] === "full")
    problems.push(`Node ${id}: the memory is full. Give it more, or delete data that stays in memory.`);
  if (report["shortage"]) problems.push(`Node ${id} lacks ${report["shortage"]}.`);
  if (report["vote"] === "lost")
    problems.push(`Node ${id} has lost its vote. Keep its data folder, and see: quorate status.`);
  if (report["damagedPlaces"])
    problems.push(`Node ${id} has found damage since its start, first in ${report["damage"]}. Check its disk.`);
  if (report["checkpointError"]) problems.push(`Node ${id} cannot save a checkpoint: ${report["checkpointError"]}`);
  if (report["upgradeProblem"]) problems.push(`Node ${id}: ${report["upgradeProblem"]}`);
  if (report["machineErrors"]) problems.push(`Node ${id}: a state machine failed: ${report["machineError"]}`);
  if (report["groupProblem"])
    problems.push(`Node ${id}: some keyed state machines do not work: ${report["groupProblem"]}`);
  if (report["deployProblem"]) problems.push(`Node ${id}: ${report["deployProblem"]}`);
  if (report["appProblems"])
    for (const line of String(report["appProblems"]).split("\n")) problems.push(`Node ${id}: ${line}.`);
  if (report["timerProblems"])
    for (const line of String(report["timerProblems"]).split("\n")) problems.push(`Node ${id}: ${line}.`);
  if (report["slowMachines"])
    for (const line of String(report["slowMachines"]).split("\n")) problems.push(`Node ${id}: ${line}.`);
  if (report["overload"])
    for (const line of String(report["overload"]).split("\n")) problems.push(`Node ${id} is overloaded: ${line}.`);
  if (report["halt"]) problems.push(`Node ${id} refuses requests: ${report["halt"]}`);
  if (report["groupsLackingCopies"])
    problems.push(`Node ${id}: too few copies exist of ${report["groupsLackingCopies"]} of the groups that it leads.`);
  if (report["unresolvedPeers"])
    problems.push(
      ...String(report["unresolvedPeers"])
        .split("\n")
        .map((line) => `Node ${id} ${line}.`),
    );
  if (report["differences"]) problems.push(...String(report["differences"]).split("\n"));
  return problems;
}
