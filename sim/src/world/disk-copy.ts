import type { FoundRecord, MemoryDisk, StoredRecord } from "@quorate/log";
import { type Members, quorumOf } from "@quorate/paxos";
import { DiskFacts } from "./state/disk-facts.ts";
import { SegmentReader } from "./state/disk-reader.ts";
import { Values } from "./state/value.ts";
import type { ActiveMemberships } from "./active-memberships.ts";

/** A copy of a machine's disk, which a fault may put back later. */
export interface DiskCopy {
  readonly incarnation: number;
  readonly madeMs: number;
  /** The number of the last write unit that the copy may contain. */
  readonly unit: number;
  readonly disk: MemoryDisk;
}

/** A machine of the cluster. */
interface Machine {
  readonly id: number;
  readonly incarnation: number;
  readonly disk: { readonly memory: MemoryDisk };
}

/** A group that may have data on a copied disk. */
export interface CopiedGroup {
  readonly id: number;
  readonly members: Pick<ActiveMemberships, "inForceSince">;
}

/**
 * Copies the disk of a node. Returns null if the copy must never be put back, because the other
 * nodes might not recognize it as outdated.
 *
 * @param unit - the number of the last write unit in the log of the node.
 * @param memberships - the present members of each group, as the node knows them.
 */
export function copyDisk(
  { id, incarnation, disk }: Machine,
  unit: number,
  memberships: readonly Members[],
  nowMs: number,
): DiskCopy | null {
  if (incarnation === 0) return null;
  // A node that is a quorum by itself asks no peer, so no peer could tell it that its disk is an
  // old copy.
  const isQuorum = (members: Members): boolean => {
    const quorum = quorumOf(members);
    return quorum.isPrepareQuorum(quorum.bit(id, incarnation));
  };
  if (memberships.some(isQuorum)) return null;
  const copy = disk.memory.copy(() => undefined);
  copy.kill();
  // The copy may also contain two units that are being written now.
  return { incarnation, madeMs: nowMs, unit: unit + 2, disk: copy };
}

/** Returns the groups of which `disk` has promises, votes or other facts that the copy lacks. */
export function findOutdatedGroups<Group extends CopiedGroup>(
  cluster: string,
  copy: DiskCopy,
  disk: MemoryDisk,
  groups: readonly Group[],
): readonly Group[] {
  const copiedRecords = readLog(cluster, copy.disk);
  const presentRecords = readLog(cluster, disk);
  const values = new Values();
  return groups.filter(({ id }) => {
    const facts = new DiskFacts();
    for (const { group, record, moved } of copiedRecords) {
      if (group === id)
        facts.addRecord(record, record.kind === "accepted" ? values.valueOf(record.entry) : null, moved);
    }
    // Votes in trimmed slots are not needed any more.
    const isNeeded = (record: StoredRecord): boolean =>
      record.kind !== "accepted" || record.entry.slot > facts.trimmedTo;
    return presentRecords.some(
      ({ group, record }) => group === id && isNeeded(record) && !facts.includesRecord(record),
    );
  });
}

/**
 * Whether every other voter of the group would notice that the copy is old. For this, each of them
 * must have recorded that the disk of `node` has a later write unit than the copy. If one voter had
 * not, it could form a quorum with `node`, although the copy lacks votes.
 *
 * Only voters since the time of the copy matter. Later voters rely on no earlier vote, because they
 * know that everything up to the change of the members is chosen.
 */
export function isKnownAsOld(
  cluster: string,
  { incarnation, madeMs, unit }: DiskCopy,
  node: number,
  { id, members }: CopiedGroup,
  machines: readonly Machine[],
): boolean {
  const hasHeard = ({ disk }: Machine): boolean =>
    readLog(cluster, disk.memory).some(
      ({ group, record }) =>
        group === id &&
        record.kind === "heard" &&
        record.peers.some((peer) => peer.node === node && peer.incarnation === incarnation && peer.unit > unit),
    );
  const voters = members.inForceSince(madeMs).flatMap((each) => each.voters);
  // A voter whose disk was replaced never votes again.
  const isVoter = (machine: Machine): boolean =>
    voters.some((voter) => voter.node === machine.id && voter.incarnation === machine.incarnation);
  return machines.every((machine) => machine.id === node || !isVoter(machine) || hasHeard(machine));
}

/** Returns the durable records of all groups, in the order in which they were written. */
function readLog(cluster: string, disk: MemoryDisk): readonly FoundRecord[] {
  const reader = new SegmentReader(cluster);
  return disk.paths().flatMap((path) => reader.readFile(path, () => disk.durableContent(path))?.intact ?? []);
}
