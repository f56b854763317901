import { setTimeout as delay } from "node:timers/promises";

import type { Command } from "commander";

import { isFirstWarning, QuorateError } from "@quorate/base";
import { type MemberChange, type ReplicaReport, retryWithin } from "@quorate/client";
import { createNodeClock } from "@quorate/log/node";
import { findMissingMachine, lacksVoters, type Note, showNote, survivesFewer } from "@quorate/placement";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import { CatchUp, type ClusterView, groupsOn, NodeAccess, readClusterView } from "@quorate/cluster";
import { parseNodeIds, type Quorate } from "@quorate/sdk";
import { readAvailableCatalog, readAvailableView } from "../available-view.ts";
import { allowFewerOption, type FewerOptions, refuseFewer, withChange } from "../change.ts";
import { untilServes } from "./member-serves.ts";
import { explainUndoneTransfer, explainUndoneVote } from "./member-undo.ts";
import { type CommonOptions, deadlineOf, timeoutOf, wholeNumber, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../../shared/output.ts";
import { isLeftBehind, requireOneCluster } from "../../shared/rivals.ts";

/** Milliseconds between two checks of whether a membership change is complete. */
const POLL_MS = 200;
/** During a transfer, the leader accepts no writes. So one that has failed is not repeated sooner. */
const TRANSFER_AGAIN_MS = 5_000;

const ADD_HELP = `
Start the new node first, with an empty folder and the addresses of the running nodes and its own:
  quorate serve --join --cluster <name> --id <node> --data <folder> --peers 1=host:port,2=host:port,…
It can vote once it has all data.`;

interface ChangeOptions extends FewerOptions {
  readonly force: boolean;
}

/** Adds the commands `quorate member list`, `add`, `replace`, `remove`, `transfer` and `wait`. */
export function addMember(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("member");
  withCommon(
    group.command("list").description("show all members of the main group, and nodes that wait to be added"),
  ).action(list);
  const addChangeCommand = (
    name: string,
    action: MemberChange["action"],
    description: string,
    doneText: string,
  ): Command =>
    withCommon(group.command(name).description(description))
      .argument("<node>", "id of the node", wholeNumber(1, 1023))
      .option("--force", "make the change even if too few running nodes would remain to accept writes", false)
      .action((node: number, options: ChangeOptions) =>
        changeMember({ action, node, force: options.force }, doneText, options),
      );
  addChangeCommand("add", "add", "let a node vote in the main group", "is a voter now").addHelpText("after", ADD_HELP);
  addChangeCommand(
    "replace",
    "add",
    "let a node vote again after it has lost its disk",
    "is a voter again",
  ).addHelpText("after", ADD_HELP);
  addChangeCommand(
    "remove",
    "remove",
    "remove a node from the main group; to remove all its data, use: quorate node remove",
    "is no longer a member: stop it now",
  ).addOption(allowFewerOption());
  addChangeCommand("transfer", "transfer", "make another node the leader of the main group", "is the leader now");
  withCommon(group.command("wait").description("wait until a node has all data and serves clients"))
    .argument("<node>", "id of the node", wholeNumber(1, 1023))
    .action(waitForNode);
}

async function list(options: CommonOptions): Promise<void> {
  const reports = await withCluster(options, ({ client }) => reportsOf(new NodeAccess(client), timeoutOf(options)));
  const members = membersIn(reports);
  const nodes = new Set([...members, ...reports.keys()]);
  const rows = [...nodes]
    .sort((one, other) => one - other)
    .map((node) => {
      const { endpoint = "", role } = reports.get(node) ?? {};
      // If a node has lost its disk and started again with an empty folder, it reports the role
      // `removed`. Its id is still in the list of members, but the node must be added again.
      const state = role === undefined ? "does not answer" : role === "removed" ? "waits to be added" : role;
      return { node, member: members.includes(node), state, endpoint };
    });
  if (options.json) printJson(rows);
  else
    printTable(
      ["node", "member", "state", "endpoint"],
      rows.map((row) => [row.node, row.member ? "yes" : "no", row.state, row.endpoint || "-"]),
    );
}

/**
 * Waits until a node serves, until its replicas of all groups have caught up, and until each group has all its
 * copies.
 */
export async function waitForNode(node: number, options: CommonOptions): Promise<void> {
  const endMs = deadlineOf(timeoutOf(options));
  await withChange(options, "group list", async (quorate) => {
    await untilServes(quorate, node, timeoutOf(options));
    const catchUp = new CatchUp(node);
    for (;;) {
      const cluster = await readClusterView(quorate, timeoutOf(options));
      const lack = findMissingMachine(cluster.view, node);
      if (lack !== null) throw lack;
      const obstacle = findObstacle(node, catchUp, cluster);
      if (obstacle === null) return;
      if (performance.now() > endMs)
        throw new QuorateError("DEADLINE", "not-applied", `${showNote(obstacle)}. To see more: quorate group list`);
      await delay(POLL_MS);
    }
  });
  if (options.json) printJson({ node });
  else print(`node ${node} serves`);
}

/** Returns why no other node may be stopped yet, although this one serves; null if one may. */
export function findObstacle(node: number, catchUp: CatchUp, { catalog, view, groups }: ClusterView): Note | null {
  const reported = new Set(groups.map(({ group }) => group));
  const notes = [
    {
      text: "no node reports a replica",
      groups: catalog.groups.map((_, index) => FIRST_KEYED_GROUP + index).filter((group) => !reported.has(group)),
    },
    {
      text: "too few copies exist yet. To continue to wait, run the command again",
      groups: groups.filter(lacksVoters).map(({ group }) => group),
    },
    {
      text: `node ${node} does not have all data yet, or there is no leader`,
      groups: catchUp.findIncomplete(view).map(({ group }) => group),
    },
  ];
  return notes.find((note) => note.groups.length > 0) ?? null;
}

async function changeMember(change: MemberChange, doneText: string, options: ChangeOptions): Promise<void> {
  const { action, node } = change;
  const { isChanged, remainingGroups } = await withChange(options, "member list", async (quorate) => {
    const before = await awaitReports(new NodeAccess(quorate.client), timeoutOf(options));
    const isChanged = !isDone(change, before);
    if (action === "remove")
      return { isChanged, remainingGroups: await removeMember(quorate, change, before, options) };
    await changeAndWarn(quorate, change, before, options);
    return { isChanged, remainingGroups: 0 };
  });
  if (options.json) printJson({ ...change, isChanged, remainingGroups });
  else if (remainingGroups > 0) print(describeRemainingGroups(node, remainingGroups));
  else if (!isChanged) print(`node ${node} has this role already: nothing was changed`);
  else print(`node ${node} ${doneText}`);
}

/** Adds a voter or transfers the leadership, and warns if the placement controller may undo that. */
async function changeAndWarn(
  quorate: Quorate,
  change: MemberChange,
  before: ReadonlyMap<number, Report>,
  options: CommonOptions,
): Promise<void> {
  const limit = timeoutOf(options);
  const voters = parseNodeIds(newestReport(before).voters);
  const warn = async (): Promise<boolean> => {
    const catalog = await readAvailableCatalog(quorate, limit).catch(unlessNoCatalog);
    if (catalog === null) return false;
    const warning =
      change.action === "add"
        ? explainUndoneVote(catalog, change.node, voters)
        : explainUndoneTransfer(catalog, change.node);
    if (warning !== null) printMessage(warning);
    return warning !== null;
  };
  // The controller may undo the change before this command has seen it complete.
  const [hasWarned] = await Promise.all([warn(), completeChange(new NodeAccess(quorate.client), change, limit)]);
  if (!hasWarned && change.action === "add") await warn();
}

/** Returns the number of keyed groups that still have a replica on the node, even if it is down. */
async function removeMember(
  quorate: Quorate,
  change: MemberChange,
  before: ReadonlyMap<number, Report>,
  options: ChangeOptions,
): Promise<number> {
  const { node, force } = change;
  const { groups = [] } = (await readAvailableView(quorate, timeoutOf(options)).catch(unlessNoCatalog)) ?? {};
  if (!force && !options.allowFewer)
    refuseFewer(findFewer(node, before, groups), `To let another node take its place, run quorate node remove ${node}`);
  await completeChange(new NodeAccess(quorate.client), change, timeoutOf(options));
  return groupsOn(groups, node).filter(({ group }) => group !== MAIN_GROUP).length;
}

/** A log of the first release has no catalog until its upgrade, and so neither keyed groups nor a controller. */
function unlessNoCatalog(error: unknown): null {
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

/**
 * Requests a change, and waits until it is complete. Returns the status of all nodes afterwards.
 *
 * Only the leader that began a change of the members knows what was requested. If another node
 * becomes the leader, the rest of the change is forgotten. So this function repeats the request.
 *
 * @throws QuorateError `ABORTED` if somebody removes the node that this change adds.
 */
export async function completeChange(
  client: ChangeClient,
  change: MemberChange,
  limit: { readonly timeoutMs: number },
): Promise<ReadonlyMap<number, Report>> {
  const endMs = deadlineOf(limit);
  const isTransfer = change.action === "transfer";
  let why = "";
  let reports = await reportsOf(client, limit);
  // If the node already leads, there is nothing to transfer, and the leader would refuse the request.
  let hasBegun = isTransfer && isDone(change, reports);
  let askAtMs = 0;
  // The applied slot of the last report that names the node as a member.
  let memberAt = Infinity;
  while (!hasBegun || !isDone(change, reports)) {
    const { applied = 0 } = newestReport(reports);
    if (membersIn(reports).includes(change.node)) memberAt = applied;
    else if (change.action === "add" && applied > memberAt) throw removedError(change.node);
    if (performance.now() > endMs) throw timeoutError(change, hasBegun, why);
    if (performance.now() >= askAtMs) {
      const refusals = await Promise.all(
        client.endpoints().map(({ endpoint }) => requestChange(client, endpoint, change, hasBegun)),
      );
      // A busy leader may carry out a request whose answer has not come in time.
      const leader = [...reports.values()].find(({ role }) => role === "leader")?.endpoint;
      const isAccepted = refusals.some(
        (refusal) => refusal === null || (refusal.outcome === "unknown" && refusal.detail["endpoint"] === leader),
      );
      hasBegun ||= isAccepted;
      if (isTransfer && isAccepted) askAtMs = performance.now() + TRANSFER_AGAIN_MS;
      // Report the leader's reason, which says more than the `NO_LEADER` of the other nodes.
      const leadersRefusal = refusals.find((refusal) => refusal !== null && refusal.code !== "NO_LEADER");
      why = leadersRefusal?.message ?? "";
    }
    await delay(POLL_MS);
    reports = await reportsOf(client, limit);
  }
  return reports;
}

/** Says that a node still has replicas of keyed groups, although it left the main group. */
function describeRemainingGroups(node: number, groups: number): string {
  return (
    `node ${node} is no longer a member of the main group, but has replicas of ${groups} other groups. ` +
    `Before you stop it, run: quorate node remove ${node}`
  );
}

/**
 * Asks the node at `endpoint` to begin the change. Returns null if the change has begun, or the
 * error if another attempt may succeed. Throws errors that are final.
 *
 * @param hasBegun - whether the change has begun before. If so, a refusal is not final: the leader
 * also refuses a change that is already complete.
 */
async function requestChange(
  client: ChangeClient,
  endpoint: string,
  change: MemberChange,
  hasBegun: boolean,
): Promise<QuorateError | null> {
  try {
    await client.changeMembers(endpoint, change, { timeoutMs: 2_000 });
    return null;
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code === "DENIED") throw error;
    if (error.code === "BAD_OPTION" && !hasBegun) throw error;
    return error;
  }
}

function isDone({ action, node }: MemberChange, reports: ReadonlyMap<number, Report>): boolean {
  if (action === "remove") {
    const members = membersIn(reports);
    return members.length > 0 && !members.includes(node);
  }
  const role = reports.get(node)?.role;
  return role === "leader" || (action === "add" && role === "follower");
}

function removedError(node: number): QuorateError {
  const message = `node ${node} was removed from the main group before it could vote. To add it again, run the command again`;
  return new QuorateError("ABORTED", "unknown", message);
}

function timeoutError({ action, node }: MemberChange, hasBegun: boolean, why: string): QuorateError {
  const reason = why === "" ? "" : ` ${why}.`;
  const message = hasBegun
    ? `the change (${action} ${node}) has begun, but is not complete.${reason} To continue, run the command again`
    : `the change (${action} ${node}) could not begin. ${why === "" ? "There is no leader: see quorate status" : why}`;
  return new QuorateError("DEADLINE", hasBegun ? "unknown" : "not-applied", message);
}

type Report = ReplicaReport & { readonly endpoint: string };

/** The methods of a client that a change needs. */
type ChangeClient = Pick<NodeAccess, "changeMembers" | "status"> & {
  endpoints(): readonly { readonly endpoint: string }[];
};

/** Like `reportsOf`, but waits until a node knows the members. Without them, no change could be checked. */
function awaitReports(
  client: ChangeClient,
  limit: { readonly timeoutMs: number },
): Promise<ReadonlyMap<number, Report>> {
  return retryWithin(createNodeClock(), limit, async (attempt) => {
    const reports = await reportsOf(client, attempt);
    if (membersIn(reports).length > 0) return reports;
    throw new QuorateError("NO_REPLICA", "not-applied", "no node that knows the members answers. See: quorate status");
  });
}

/** Returns the status of every node that answers, by node id. */
async function reportsOf(
  client: ChangeClient,
  limit: { readonly timeoutMs: number },
): Promise<ReadonlyMap<number, Report>> {
  const timeoutMs = Math.min(limit.timeoutMs || Infinity, 1_500);
  const reports: Report[] = [];
  const asked = new Set<string>();
  const denials: QuorateError[] = [];
  // The first answer gives the client the addresses of all other nodes. So repeat this until every
  // known address was asked.
  for (;;) {
    const notAsked = client.endpoints().filter(({ endpoint }) => !asked.has(endpoint));
    if (notAsked.length === 0) break;
    const ask = async ({ endpoint }: { readonly endpoint: string }): Promise<void> => {
      asked.add(endpoint);
      const report = await client.status(endpoint, { timeoutMs }).catch((error: unknown) => {
        if (error instanceof QuorateError && error.code === "DENIED") denials.push(error);
        if (error instanceof QuorateError && "reachedBy" in error.detail && isFirstWarning(error.message))
          printMessage(error.message);
        return null;
      });
      if (report !== null) reports.push({ ...report, endpoint });
    };
    await Promise.all(notAsked.map(ask));
  }
  if (reports.length === 0 && denials.length > 0) throw denials[0]!;
  const current = requireOneCluster(reports).filter((report) => !isLeftBehind(client.endpoints(), report));
  return new Map(current.map((report) => [report.node, report]));
}

/** Returns the ids of all members of the main group; none if no node has answered. */
function membersIn(reports: ReadonlyMap<number, Report>): readonly number[] {
  const { voters, nonVoters } = newestReport(reports);
  return [...parseNodeIds(voters), ...parseNodeIds(nonVoters)];
}

/**
 * Returns the report of the replica that has applied the most entries, because this replica knows
 * the latest set of members.
 */
function newestReport(reports: ReadonlyMap<number, Report>): Pick<ReplicaReport, "applied" | "voters" | "nonVoters"> {
  return [...reports.values()].reduce<Partial<Report>>(
    (best, report) => ((report.applied ?? -1) > (best.applied ?? -1) ? report : best),
    {},
  );
}
