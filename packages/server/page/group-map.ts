import type { LiveReplica } from "@quorate/sdk";

/** What the page knows about the replicas on one node. */
export interface MappedNode {
  readonly id: number;
  /** Whether the node answers. */
  readonly answers: boolean;
  readonly replicas: readonly LiveReplica[];
}

/**
 * What one node has of one group. `lost`: the node is a member, but does not answer. `arrives`: its
 * replica gets its data.
 */
export interface MapCell {
  readonly group: number;
  readonly kind: "none" | "leads" | "follows" | "arrives" | "lost";
  /** The part of the data that the node has, from 0 to 1. */
  readonly arrived: number;
}

/** The cells of one node, in the order of the groups. */
export interface MapRow {
  readonly id: number;
  readonly cells: readonly MapCell[];
}

/** Returns which node has a replica of which group. Returns no rows if there is only one group. */
export function mapGroups(nodes: readonly MappedNode[]): readonly MapRow[] {
  const answering = nodes.filter(({ answers }) => answers);
  const members = new Map<number, readonly number[]>();
  for (const { replicas } of answering) {
    for (const replica of replicas) {
      if (replica.leads || !members.has(replica.group)) members.set(replica.group, replica.members);
    }
  }
  const groups = [...members.keys()].sort((one, other) => one - other);
  if (groups.length < 2) return [];
  return [...nodes]
    .sort((one, other) => one.id - other.id)
    .map(({ id, answers, replicas }) => {
      const byGroup = new Map(answers ? replicas.map((replica) => [replica.group, replica]) : []);
      const cells = groups.map((group) => toCell(group, byGroup.get(group), members.get(group)!.includes(id), answers));
      return { id, cells };
    });
}

function toCell(group: number, replica: LiveReplica | undefined, isMember: boolean, answers: boolean): MapCell {
  if (replica === undefined) {
    // A node that has just become a member opens its replica soon.
    const kind = !isMember ? "none" : answers ? "arrives" : "lost";
    return { group, kind, arrived: 0 };
  }
  const { leads, arrived } = replica;
  return { group, kind: leads ? "leads" : arrived < 1 ? "arrives" : "follows", arrived };
}

/** Describes the replicas of one node in words. */
export function describeRow({ id, cells }: MapRow): string {
  const count = (kind: MapCell["kind"]): number => cells.filter((cell) => cell.kind === kind).length;
  const lost = count("lost");
  if (lost > 0) return `Node ${id} does not answer, and has replicas of ${lost} groups`;
  const arriving = count("arrives");
  const words = `Node ${id} leads ${count("leads")} groups, and follows in ${count("follows")}`;
  return arriving === 0 ? words : `${words}. ${arriving} more replicas get their data`;
}

/** Describes one group in words. */
export function describeGroup(rows: readonly MapRow[], group: number): string {
  const cells = rows.flatMap(({ id, cells: all }) => {
    const cell = all.find((each) => each.group === group);
    return cell === undefined || cell.kind === "none" ? [] : [{ id, ...cell }];
  });
  const leader = cells.find(({ kind }) => kind === "leads");
  const words = cells
    .filter((cell) => cell !== leader)
    .map(({ id, kind, arrived }) => {
      if (kind === "lost") return `node ${id} does not answer`;
      return kind === "arrives" ? `node ${id} has ${Math.floor(arrived * 100)} % of the data` : `node ${id} follows`;
    });
  const first = leader === undefined ? "no node leads" : `node ${leader.id} leads`;
  return `Group ${group}: ${[first, ...words].join(", ")}.`;
}
