import { nameNodes } from "@quorate/base";
import type { CatalogCommand, CatalogNode, CatalogState, NodeDisk } from "@quorate/catalog";

/** The entry that this process registers in the catalog. */
export type OwnEntry = Omit<CatalogNode, "state">;

/** The state of the main group, as this node knows it. */
export interface MainGroupState {
  readonly isLeader: boolean;
  readonly voters: readonly NodeDisk[];
  /** The names of the machines in the log of the group. */
  readonly machines: ReadonlySet<string>;
}

/**
 * Returns the command that this node must send to the catalog now; null if there is none.
 *
 * Each node registers itself. When all voters of the main group have registered with the same keyed
 * machines, the leader creates the keyed groups. So all first members support the machines of these
 * groups.
 *
 * @param groupCount - the number of groups to create.
 * @param isRequested - whether a client waits for a keyspace. Then any node creates the groups.
 */
export function nextCatalogCommand(
  catalog: CatalogState,
  self: OwnEntry,
  main: MainGroupState,
  groupCount: number,
  isRequested: boolean = false,
): CatalogCommand | null {
  const entry = findEntry(catalog, self);
  // A removed disk must not register again.
  if (entry?.state === "removed") return null;
  if (entry === undefined || !isUpToDate(entry, self)) return { kind: "register", node: self };
  const mayCreateGroups = catalog.groups.length === 0 && (isRequested || (self.keyed.length > 0 && main.isLeader));
  if (!mayCreateGroups || explainMissingGroups(catalog, self, main.voters) !== "") return null;
  return {
    kind: "create-groups",
    count: groupCount,
    candidates: main.voters.map(({ node, incarnation }) => ({ node, incarnation })),
    inMainGroup: self.keyed.filter((name) => main.machines.has(name)),
  };
}

/**
 * Returns the entry that a node with manual upgrades registers before an operator has activated its
 * release. The entry leaves out keyed machines that are new to an existing cluster. So the leader
 * does not create the keyed groups yet, and the node can return to the previous release, which may
 * have no such machines.
 *
 * Once one node has registered its new machines, all others do the same. So the operator needs to
 * reach only one node, and a restart of it changes nothing.
 *
 * Returns null if the node must wait because the catalog is empty. It is empty in a new cluster,
 * but also while a replica has not applied the whole log yet. A leader has done that.
 */
export function entryBeforeActivation(catalog: CatalogState, self: OwnEntry, isLeader: boolean): OwnEntry | null {
  const { nodes, groups } = catalog;
  if (self.keyed.length === 0 || groups.length > 0) return self;
  if (nodes.length === 0) return isLeader ? self : null;
  if (nodes.some(({ state, keyed }) => state !== "removed" && areSameNames(keyed, self.keyed))) return self;
  const registeredNames = findEntry(catalog, self)?.keyed ?? [];
  return { ...self, keyed: self.keyed.filter((name) => registeredNames.includes(name)) };
}

/** Returns why the keyed groups cannot be created yet; empty if nothing prevents it. */
export function explainMissingGroups(catalog: CatalogState, self: OwnEntry, voters: readonly NodeDisk[]): string {
  const entries = voters.map((voter) => ({ voter, entry: findEntry(catalog, voter) }));
  const missing = entries.filter(({ entry }) => entry === undefined || entry.state === "removed");
  if (missing.length > 0) return `${nameNodes(missing.map(({ voter }) => voter.node))} must run this release first`;
  const leaving = entries.filter(({ entry }) => entry!.state === "leaving");
  if (leaving.length > 0) return `${nameNodes(leaving.map(({ voter }) => voter.node))} must leave the cluster first`;
  const other = entries.find(({ entry }) => !areSameNames(entry!.keyed, self.keyed));
  if (other === undefined) return "";
  return (
    `node ${self.node} has the keyed machines ${listNames(self.keyed)}, and node ${other.voter.node} has ` +
    `${listNames(other.entry!.keyed)}. Start all nodes with the same ones`
  );
}

function findEntry({ nodes }: CatalogState, { node, incarnation }: NodeDisk): CatalogNode | undefined {
  return nodes.find((entry) => entry.node === node && entry.incarnation === incarnation);
}

function isUpToDate(entry: CatalogNode, self: OwnEntry): boolean {
  const isSamePlace = entry.zone === self.zone && entry.site === self.site;
  return entry.life === self.life && isSamePlace && areSameNames(entry.keyed, self.keyed);
}

function areSameNames(some: readonly string[], others: readonly string[]): boolean {
  return some.length === others.length && some.every((name, index) => name === others[index]);
}

function listNames(names: readonly string[]): string {
  return names.length === 0 ? "none" : names.map((name) => `"${name}"`).join(", ");
}
