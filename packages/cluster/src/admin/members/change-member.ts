import { QuorateError } from "@quorate/base";
import type { MemberChange } from "@quorate/client";
import { afterRemoval, describeHindrances, forDeparture, forecastWithout, survivesFewer } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import { parseNodeIds, type Quorate } from "@quorate/sdk";
import { type ClusterView, groupsOn } from "../../groups/cluster-view.ts";
import { readAvailableCatalog, readAvailableView } from "../available-view.ts";
import { passingRefusal } from "../passing-refusal.ts";
import { readSituation } from "../read-situation.ts";
import { completeChange, isDone } from "./complete-change.ts";
import { awaitReports, type ChangeClient, newestReport, type Report } from "./member-reports.ts";
import { limitOf, type MemberTask } from "./member-task.ts";
import { explainUndoneTransfer, explainUndoneVote } from "./member-undo.ts";

interface ChangeTask extends MemberTask {
  /** Carries the requests. Its kind of removal decides whether the keyed groups follow. */
  readonly nodes: ChangeClient;
  /** Called before a removal after which the cluster survives fewer failures. It throws to prevent that. */
  readonly confirmFewer: (fewer: string) => void;
}

interface ChangeResult {
  readonly isChanged: boolean;
  /** The number of keyed groups that had a replica on a removed node, even if it is down. */
  readonly remainingGroups: number;
}

/** Checks a change of the main group, requests it, and waits until it is in force. */
export async function changeMember(quorate: Quorate, change: MemberChange, task: ChangeTask): Promise<ChangeResult> {
  const { nodes } = task;
  const before = await awaitReports(nodes, task);
  const isChanged = !isDone(change, before);
  if (change.action !== "remove") {
    await changeAndWarn(quorate, change, before, task);
    return { isChanged, remainingGroups: 0 };
  }
  const cluster = await readAvailableView(quorate, limitOf(task), task.warn).catch(unlessNoCatalog);
  const groups = cluster?.groups ?? [];
  if (!change.force && cluster !== null) await requireWrites(quorate, cluster, change.node);
  const fewer = change.force ? null : findFewer(change.node, before, groups);
  if (fewer !== null) task.confirmFewer(fewer);
  await completeChange(nodes, change, task);
  return {
    isChanged,
    remainingGroups: groupsOn(groups, change.node).filter(({ group }) => group !== MAIN_GROUP).length,
  };
}

/** Refuses a removal after which the main group could not write. Its leader checks only which voters answer. */
async function requireWrites(quorate: Quorate, cluster: ClusterView, node: number): Promise<void> {
  const situation = forDeparture(await readSituation(quorate, cluster), node);
  const refuse = (what: string): never => {
    const message = `nothing was changed. Without node ${node}, writes would ${what}`;
    throw passingRefusal(new QuorateError("BAD_OPTION", message, { outcome: "not-applied" }));
  };
  const { stopped, waitingForStandby } = forecastWithout(afterRemoval(situation, node), [node]);
  if (waitingForStandby.includes(MAIN_GROUP))
    refuse("wait for the standby. Start what is down first. See: quorate site status");
  if (!stopped.includes(MAIN_GROUP) || forecastWithout(situation, []).stopped.includes(MAIN_GROUP)) return;
  const { voters } = situation.groups.find(({ group }) => group === MAIN_GROUP)!.members;
  const hindrances = describeHindrances(
    situation,
    voters.map((voter) => voter.node).filter((voter) => voter !== node),
  );
  if (hindrances.length > 0) refuse(`stop, because ${hindrances.join(", and ")}. Mend that first. See: quorate status`);
}

/** Adds a voter or transfers the leadership, and warns if the placement controller may undo that. */
async function changeAndWarn(
  quorate: Quorate,
  change: MemberChange,
  before: ReadonlyMap<number, Report>,
  task: ChangeTask,
): Promise<void> {
  const voters = parseNodeIds(newestReport(before).voters);
  const warn = async (): Promise<boolean> => {
    const catalog = await readAvailableCatalog(quorate, limitOf(task), task.warn).catch(unlessNoCatalog);
    if (catalog === null) return false;
    const warning =
      change.action === "add"
        ? explainUndoneVote(catalog, change.node, voters)
        : explainUndoneTransfer(catalog, change.node);
    if (warning !== null) task.warn(warning);
    return warning !== null;
  };
  // The controller may undo the change before the caller has seen it complete.
  const [hasWarned] = await Promise.all([warn(), completeChange(task.nodes, change, task)]);
  if (!hasWarned && change.action === "add") await warn();
}

/** A log of the first release has no catalog until its upgrade, and so neither keyed groups nor a controller. */
export function unlessNoCatalog(error: unknown): null {
  if (error instanceof QuorateError && error.code === "UNKNOWN_MACHINE") return null;
  throw error;
}

/** Says what the main group would lose with this member; null if it is neither a voter nor a standby replica. */
function findFewer(node: number, reports: ReadonlyMap<number, Report>, groups: ClusterView["groups"]): string | null {
  const voters = parseNodeIds(newestReport(reports).voters);
  if (voters.includes(node) && survivesFewer(voters.length, voters.length - 1))
    return `The main group would go from ${voters.length} voters to ${voters.length - 1}`;
  const main = groups.find(({ group }) => group === MAIN_GROUP);
  const isStandby = main?.nonVoters.some(({ member }) => member.node === node && member.isStandby);
  return isStandby ? "The main group would lose a standby replica" : null;
}
