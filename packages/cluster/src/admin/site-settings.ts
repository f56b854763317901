import { nameNodes, QuorateError } from "@quorate/base";
import { catalogMachine, type SiteSettings } from "@quorate/catalog";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { type ClusterView, readClusterView } from "../groups/cluster-view.ts";
import { passingRefusal } from "./passing-refusal.ts";

/**
 * Changes the settings in `change`, and returns all settings.
 *
 * @throws QuorateError `NOT_ACTIVE` while a member has not registered in the catalog, and `BAD_OPTION` for a layout
 * that cannot work.
 */
export async function changeSiteSettings(
  quorate: Quorate,
  change: SiteSettings,
  limit: { readonly timeoutMs: number },
): Promise<SiteSettings> {
  await requireRegisteredNodes(quorate, limit);
  const result = await quorate.machine(catalogMachine).call({ kind: "set-sites", change }, limit);
  if (result.kind !== "sites") throw new TypeError(`the catalog answered "set-sites" with "${result.kind}"`);
  if (result.refusal === "") return result.settings;
  throw new QuorateError("BAD_OPTION", `the settings of the sites were not changed: ${result.refusal}`, {
    outcome: "not-applied",
  });
}

/**
 * Throws `NOT_ACTIVE` unless all members are in the catalog, which judges a layout by the sites of its nodes. Returns the
 * view that it has read.
 */
export async function requireRegisteredNodes(
  quorate: Quorate,
  limit: { readonly timeoutMs: number },
): Promise<ClusterView> {
  const cluster = await readClusterView(quorate, limit);
  const main = cluster.groups.find(({ group }) => group === MAIN_GROUP);
  const members = [...(main?.voters ?? []), ...(main?.nonVoters ?? [])].map(({ member }) => member.node);
  const isRegistered = (id: number): boolean =>
    cluster.view.nodes.some(({ node, state }) => node === id && state !== "removed");
  const missing = members.filter((id) => !isRegistered(id)).sort((one, other) => one - other);
  if (missing.length === 0) return cluster;
  const message =
    `the settings of the sites cannot change, because the site of ${nameNodes(missing)} is not known yet. ` +
    `Start every node, or remove the nodes that will not return`;
  throw passingRefusal(
    new QuorateError("NOT_ACTIVE", message, { outcome: "not-applied", detail: { nodes: missing.join(", ") } }),
  );
}
