import { nameNodes, QuorateError } from "@quorate/base";
import { type CatalogCommand, catalogMachine, type SiteSettings } from "@quorate/catalog";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { type ClusterView, readClusterView } from "../groups/cluster-view.ts";
import { passingRefusal } from "./passing-refusal.ts";

/**
 * Changes the settings in `change`, and returns all settings.
 *
 * @throws QuorateError `NOT_ACTIVE` while a node may run an older release, and `BAD_OPTION` for a layout
 * that cannot work.
 */
export async function changeSiteSettings(
  quorate: Quorate,
  change: SiteSettings,
  limit: { readonly timeoutMs: number },
): Promise<SiteSettings> {
  const command = { kind: "set-sites", change } as const;
  await refuseOlderNodes(quorate, command, limit);
  const result = await quorate.machine(catalogMachine).call(command, limit);
  if (result.kind !== "sites") throw new TypeError(`the catalog answered "set-sites" with "${result.kind}"`);
  if (result.refusal === "") return result.settings;
  throw new QuorateError("BAD_OPTION", "not-applied", `the settings of the sites were not changed: ${result.refusal}`);
}

/** Throws `NOT_ACTIVE` unless all nodes support `command`. Returns the view that it has read. */
export async function refuseOlderNodes(
  quorate: Quorate,
  command: CatalogCommand,
  limit: { readonly timeoutMs: number },
): Promise<ClusterView> {
  const view = await readClusterView(quorate, limit);
  const unready = findUnreadyNodes(view, catalogMachine.versionFor!(command));
  if (unready.length === 0) return view;
  const message =
    `the settings of the sites cannot change, because ${nameNodes(unready)} may run an older release, which would ignore them. ` +
    `Start this release on every node, or remove the nodes that will not return`;
  const error = new QuorateError("NOT_ACTIVE", "not-applied", message, { nodes: unready.join(", ") });
  const hasAnswered = (id: number): boolean =>
    view.view.nodes.some(({ node, report }) => node === id && report !== null);
  throw unready.some(hasAnswered) ? error : passingRefusal(error);
}

/**
 * Returns the nodes that are not known to support this version of the catalog. A version comes into
 * force without silent non-voters, but each node may become the placement controller.
 */
function findUnreadyNodes({ view, groups }: ClusterView, version: number): readonly number[] {
  const main = groups.find(({ group }) => group === MAIN_GROUP);
  const members = [...(main?.voters ?? []), ...(main?.nonVoters ?? [])].map(({ member }) => member.node);
  const present = view.nodes.filter(({ state }) => state !== "removed");
  // A node can register a site only with this version. So the loss of a site does not freeze the settings.
  const ready = present.filter(
    ({ site, state, report }) =>
      report?.machines.some(({ name, versionMax }) => name === catalogMachine.name && versionMax >= version) ??
      (site !== undefined || state === "leaving"),
  );
  const all = new Set([...present.map(({ node }) => node), ...members]);
  return [...all].filter((id) => ready.every(({ node }) => node !== id)).sort((one, other) => one - other);
}
