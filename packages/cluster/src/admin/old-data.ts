/**
 * A site that returns after a failover begins with empty folders. If the new primary is lost before the site has copied
 * all groups, a failover gives up even the writes that its old data still has. This file finds that case.
 */
import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import type { ReplicaReport } from "@quorate/client";
import { nameGroups, nodeReportCodec, TOPICS, NO_CONTENT } from "@quorate/placement";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { createAskNode } from "../groups/cluster-view.ts";
import { unlessBug } from "../runtime/bugs.ts";
import { STANDBY_TOPICS, surveyCodec } from "../standby/messages.ts";

const CATALOG_TIMEOUT_MS = 1_000;

interface OldCopy {
  readonly node: number;
  readonly folder: string;
  readonly timeline: number;
}

/**
 * Returns how to use the old data of a site; empty if its running nodes have all of that data again.
 *
 * @param nodes - the statuses of the running nodes of one site.
 */
export async function adviseOnOldData(quorate: Quorate, nodes: readonly ReplicaReport[]): Promise<string> {
  const copies = nodes.flatMap(listCopies).sort((one, other) => other.timeline - one.timeline || one.node - other.node);
  const firstTimeline = copies.length > 0 ? copies[0]!.timeline + 1 : await readJoinedTimeline(quorate, nodes);
  const groups = firstTimeline === 0 ? [] : await findUncopiedGroups(quorate, nodes, firstTimeline);
  if (groups.length === 0) return "";
  const { site, cluster } = nodes[0]!;
  const ids = nodes.map(({ node }) => node).sort((one, other) => one - other);
  const newest = copies.filter(({ timeline }) => timeline === firstTimeline - 1);
  const older = copies.filter((copy) => !newest.includes(copy));
  const folders = copies.length > 0 ? newest.map(pathOf) : ids.map((node) => `OLD_DATA_${node}`);
  const where =
    copies.length > 0
      ? `Site ${site} has set aside its data from before that failover in ${folders.join(", ")}. DATA_n is the data folder of node n.`
      : `If you moved the data folders of site ${site} aside, or its nodes moved their data to superseded/, those copies have the data from before that failover. OLD_DATA_n is the copy of node n.`;
  return [
    `The running nodes of site ${site} have not copied all data since the last failover, so failing over to them may leave the database EMPTY. ${nameGroups(groups)} may lose everything.`,
    where,
    'Starting the nodes that are down loses nothing. If a disk of the other site is left, its data is newer: follow "Lost quorum" in docs/operating/cluster.md.',
    `Otherwise restore the old data, which LOSES all writes since that failover. Stop all nodes, keep their folders, and bring the copies to one machine. If site ${site} has more nodes, add each to --nodes, and add its copy with --data, or its data folder if it has not returned yet.`,
    `  quorate snapshot save old.snap ${folders.map((folder) => `--data ${folder}`).join(" ")}`,
    `  quorate snapshot restore old.snap --data restored --nodes ${ids.join(",")} --cluster ${cluster} --unsafe-replace`,
    "Pass your own machines to snapshot save with --machine. Then start the nodes on the restored folders, without --join.",
    ...(older.length === 0
      ? []
      : [`If groups are missing there too, try the older copies: ${older.map(pathOf).join(", ")}`]),
  ].join("\n");
}

function listCopies({ node, oldData }: ReplicaReport): readonly OldCopy[] {
  const folders = oldData?.split(" ") ?? [];
  return folders.map((folder) => ({ node, folder, timeline: parseInt(folder.split("/")[1]!, 10) }));
}

function pathOf({ node, folder }: OldCopy): string {
  return `DATA_${node}/${folder}`;
}

/** Returns the timeline that the nodes have joined with empty folders; 0 if one of them took part in its failover. */
async function readJoinedTimeline({ client }: Quorate, nodes: readonly ReplicaReport[]): Promise<number> {
  const ask = createAskNode(client);
  const answers = await Promise.allSettled(
    nodes.map(async ({ node }) => surveyCodec.decode(await ask(node, STANDBY_TOPICS.survey, NO_CONTENT))),
  );
  const surveys = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  if (surveys.some(({ pausedFor, opened }) => pausedFor !== null || opened !== null)) return 0;
  return Math.max(0, ...nodes.map(({ timeline = 0 }) => timeline));
}

/**
 * Returns the groups whose log has reached `timeline` on none of the nodes. A replica that has the members of a timeline
 * has all earlier entries. It needs no registration in the catalog, which a returning node may still lack.
 */
async function findUncopiedGroups(
  quorate: Quorate,
  nodes: readonly ReplicaReport[],
  timeline: number,
): Promise<readonly number[]> {
  const ask = createAskNode(quorate.client);
  const answers = await Promise.allSettled(
    nodes.map(async ({ node }) => nodeReportCodec.decode(await ask(node, TOPICS.report, NO_CONTENT))),
  );
  const copied = answers
    .flatMap((answer) => (answer.status === "fulfilled" ? answer.value.groups : []))
    .filter(({ membership }) => (membership.members.timeline ?? 0) >= timeline)
    .map(({ group }) => group);
  const catalog = await quorate
    .machine(catalogMachine)
    .read(null, { level: "stale", timeoutMs: CATALOG_TIMEOUT_MS })
    .catch(unlessBug);
  // Nodes that have not applied the main group's log know no other groups, and cannot have been given any.
  if (catalog instanceof QuorateError || (catalog.timeline?.number ?? 0) < timeline) return [MAIN_GROUP];
  const keyed = catalog.groups.map((_, index) => FIRST_KEYED_GROUP + index);
  return [MAIN_GROUP, ...keyed].filter((group) => !copied.includes(group));
}
