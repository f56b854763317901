/** Collects what `situationOf` needs besides the nodes' reports. */
import type { Codec } from "@quorate/base";
import type { CatalogState } from "@quorate/catalog";
import type { Findings } from "../forecast/situation.ts";
import { groupsOf } from "../groups.ts";
import { healthReportCodec } from "../messages/node-health.ts";
import { roundTripCodecs } from "../messages/round-trips.ts";
import { type StandbyReport, standbyReportCodec } from "../messages/standby-report.ts";
import { Links } from "../sites/links.ts";
import type { View } from "../view.ts";
import { type AskNode, TOPICS, NO_CONTENT } from "./read-cluster.ts";

/** Returns `Findings.withoutArbiter` for the nodes of the catalog. */
export type ProbeArbiter = (catalog: CatalogState, ask: AskNode) => Promise<readonly number[]>;

type NodeSets = readonly (readonly number[])[];

/**
 * Asks the nodes of the catalog.
 *
 * @param linked - the links within each of these sets are measured. Each link costs six requests.
 */
export async function readFindings(
  catalog: CatalogState,
  ask: AskNode,
  linked: NodeSets,
  probeArbiter?: ProbeArbiter,
): Promise<Required<Findings>> {
  const nodes = presentNodesOf(catalog);
  const [health, links, standbyReports, withoutArbiter = []] = await Promise.all([
    collect(nodes, healthReportCodec, (node) => ask(node, TOPICS.health, NO_CONTENT)),
    readLinks(nodes, linked, ask),
    readStandbyReports(catalog.standby === undefined ? [] : nodes, ask),
    probeArbiter?.(catalog, ask),
  ]);
  return { groupCount: catalog.groups.length + 1, health, links, standbyReports, withoutArbiter };
}

/** Asks only the nodes that have reported, and measures only the links that groups depend on. */
export function readFindingsFor(
  view: View,
  catalog: CatalogState,
  ask: AskNode,
  probeArbiter?: ProbeArbiter,
): Promise<Required<Findings>> {
  const answering = { ...catalog, nodes: view.nodes.filter(({ report }) => report !== null) };
  const voters = groupsOf(view).map((group) => group.voters.map(({ member }) => member.node));
  return readFindings(
    answering,
    ask,
    catalog.standby === undefined ? voters : [presentNodesOf(answering)],
    probeArbiter,
  );
}

export function presentNodesOf({ nodes }: CatalogState): readonly number[] {
  return nodes.filter(({ state }) => state !== "removed").map(({ node }) => node);
}

/** Returns the reports of those of `nodes` that answer. */
export function readStandbyReports(
  nodes: readonly number[],
  ask: AskNode,
): Promise<ReadonlyMap<number, StandbyReport>> {
  return collect(nodes, standbyReportCodec, (node) => ask(node, TOPICS.standby, NO_CONTENT));
}

async function readLinks(nodes: readonly number[], linked: NodeSets, ask: AskNode): Promise<Links> {
  const peersOf = (node: number): readonly number[] => {
    const partners = new Set(linked.filter((set) => set.includes(node)).flat());
    return nodes.filter((other) => other !== node && partners.has(other));
  };
  const peers = new Map(nodes.map((node) => [node, peersOf(node)]));
  const measuring = nodes.filter((node) => peers.get(node)!.length > 0);
  const measure = (node: number): Promise<Uint8Array> =>
    ask(node, TOPICS.roundTrips, roundTripCodecs.request.encode(peers.get(node)!));
  return new Links(await collect(measuring, roundTripCodecs.answer, measure), peers);
}

/** Leaves out a node that is down, which shows in its missing report. */
async function collect<T>(
  nodes: readonly number[],
  codec: Codec<T>,
  ask: (node: number) => Promise<Uint8Array>,
): Promise<ReadonlyMap<number, T>> {
  const answers = await Promise.allSettled(nodes.map(async (node) => [node, codec.decode(await ask(node))] as const));
  return new Map(answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : [])));
}
