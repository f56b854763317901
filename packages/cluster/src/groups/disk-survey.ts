/** Asks nodes what their disks can do for a group that is about to begin (rules 60 and 61). */
import {
  checkBoolean,
  checkInt,
  type Codec,
  listField,
  messageCodec,
  nameNodes,
  objectField,
  QuorateError,
} from "@quorate/base";
import {
  type CatalogNode,
  type CatalogState,
  FIRST_MEMBER_COUNT,
  isSameDisk,
  type NodeDisk,
  zoneWithSite,
} from "@quorate/catalog";
import type { Host, Replica } from "@quorate/log";
import type { MembershipEpoch } from "@quorate/paxos";
import { type AskNode, membershipField, NO_MEMBERSHIP } from "@quorate/placement";
import { GROUPS_MAX } from "@quorate/ranges";

export const DISK_TOPIC = "disk-survey";
/** Like `DISK_TOPIC`, but a full disk is fit while it can take checkpoints. */
export const FULL_DISK_TOPIC = "full-disk-survey";
export type SurveyTopic = typeof DISK_TOPIC | typeof FULL_DISK_TOPIC;

/** A group, and the slot after which its log begins. */
export interface GroupStart {
  readonly group: number;
  readonly emptyAt: number;
}

export interface DiskReport extends NodeDisk {
  /** Whether a new replica could vote on this disk now. */
  readonly isFit: boolean;
  /** The members of the main group, as far as the node knows. */
  readonly main: MembershipEpoch;
  /** The groups in which this disk abstains. */
  readonly lostGroups: readonly number[];
  /** Those of the requested groups of which the disk may have a chosen entry. */
  readonly begunGroups: readonly number[];
}

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const groupsField = listField({ encode: (group: number) => group, decode: natural }, GROUPS_MAX + 1);

export const diskCodecs: { readonly request: Codec<readonly GroupStart[]>; readonly report: Codec<DiskReport> } = {
  request: messageCodec(listField(objectField<GroupStart>({ group: natural, emptyAt: natural }), GROUPS_MAX)),
  report: messageCodec(
    objectField<DiskReport>({
      node: natural,
      incarnation: natural,
      isFit: checkBoolean,
      main: membershipField,
      lostGroups: groupsField,
      begunGroups: groupsField,
    }),
  ),
};

/** @param replicas - the open replicas of keyed groups. */
export function reportDisk(
  host: Host | null,
  main: Replica | null,
  replicas: readonly Replica[],
  requested: readonly GroupStart[],
  topic: SurveyTopic = DISK_TOPIC,
): DiskReport {
  const status = host?.status();
  if (host === null || status?.state !== "formed")
    throw new QuorateError("NOT_FORMED", "this node has not opened its data folder yet", { outcome: "not-applied" });
  const { node, incarnation, votesInNewGroups, diskFull, diskShortage } = status;
  const takesCheckpoints = diskShortage !== undefined && diskShortage.bytesToDelete !== null;
  const stored = new Set(host.storedGroups().map(({ group }) => group));
  const hasBegun = ({ group, emptyAt }: GroupStart): boolean => {
    const state = replicas.find((replica) => replica.group === group)?.state();
    // chosenTo ends before the first faulty slot. Only a leader that has chosen an entry proposes a batch.
    if (state?.error === null) return Math.max(state.chosenTo, state.undecidedBatchSlot ?? 0) > emptyAt;
    // What a disk has of a group that does not run is unknown.
    return stored.has(group) && !hasLeftBefore(host, { group, emptyAt });
  };
  return {
    node,
    incarnation,
    isFit: votesInNewGroups && (!diskFull || (topic === FULL_DISK_TOPIC && takesCheckpoints)),
    main: main?.state().membership ?? NO_MEMBERSHIP,
    lostGroups: replicas.filter((replica) => replica.state().damage.abstains).map(({ group }) => group),
    begunGroups: requested.filter(hasBegun).map(({ group }) => group),
  };
}

/** Whether all that the host has of a group is a replica that left it before it was created anew. */
export function hasLeftBefore(host: Host, { group, emptyAt }: GroupStart): boolean {
  return host.timelines!.describeLeft().some((left) => left.group === group && left.slot < emptyAt);
}

/** What the nodes have said about their disks. */
export class DiskSurvey {
  readonly reports: readonly DiskReport[];
  /** The newest membership of the main group that a node knows. */
  readonly main: MembershipEpoch;

  static async take(
    ask: AskNode,
    nodes: readonly number[],
    groups: readonly GroupStart[] = [],
    topic: SurveyTopic = DISK_TOPIC,
  ): Promise<DiskSurvey> {
    const reports: DiskReport[] = [];
    const askOne = async (node: number): Promise<void> => {
      try {
        reports.push(diskCodecs.report.decode(await ask(node, topic, diskCodecs.request.encode(groups))));
      } catch (error) {
        // A node without a report counts as silent.
        if (!(error instanceof QuorateError)) throw error;
      }
    };
    await Promise.all(nodes.map(askOne));
    return new DiskSurvey(reports);
  }

  constructor(reports: readonly DiskReport[]) {
    this.reports = reports;
    const known = reports.map(({ main }) => main).filter(({ members }) => members.voters.length > 0);
    this.main = known.toSorted((one, other) => other.slot - one.slot)[0] ?? NO_MEMBERSHIP;
  }

  reportOf(disk: NodeDisk): DiskReport | undefined {
    return this.reports.find((report) => isSameDisk(report, disk));
  }

  /** Whether a disk is silent, and has been replaced or removed: it is no member of the main group. */
  isRetired(disk: NodeDisk): boolean {
    const isMember = this.#isMember(disk);
    return !isMember && this.reportOf(disk) === undefined;
  }

  #isMember(disk: NodeDisk): boolean {
    const { voters, nonVoters } = this.main.members;
    return voters.length === 0 || [...voters, ...nonVoters].some((member) => isSameDisk(member, disk));
  }

  /**
   * Returns those of `among` from which the catalog may choose the first members of a group (rule 60).
   *
   * @param group - a group that is created anew.
   * @throws QuorateError `NO_REPLICA` if the group would have no quorum.
   */
  chooseNodes({ standby }: CatalogState, among: readonly CatalogNode[], group: number = 0): readonly CatalogNode[] {
    const staying = among.filter((node) =>
      node.state === "drained" ? this.#isMember(node) : node.state === "up" && !this.isRetired(node),
    );
    // With a standby, only the nodes of the primary become voters.
    const inPrimary = staying.filter(({ site }) => standby !== undefined && site === standby.primary);
    const possible = inPrimary.length > 0 ? inPrimary : staying;
    const canVote = (disk: NodeDisk): boolean => {
      const report = this.reportOf(disk);
      return report !== undefined && report.isFit && !report.lostGroups.includes(group);
    };
    const [fit, unfit] = [possible.filter(canVote), possible.filter((node) => !canVote(node))];
    const count = Math.min(FIRST_MEMBER_COUNT, possible.length);
    const inStandby = inPrimary.length > 0 ? staying.filter(({ site }) => site === standby!.standby) : [];
    // A synchronous group chooses nothing without a majority of its standby replicas.
    const replicas = preferFit(inStandby, canVote, inStandby.length < FIRST_MEMBER_COUNT ? 1 : FIRST_MEMBER_COUNT);
    if (2 * fit.length > count)
      return [...preferFit(possible, canVote, count), ...fromMissingZone(fit, unfit), ...replicas];
    const who = unfit.length === 0 ? "no node can vote" : `${nameNodes(unfit.map(({ node }) => node))} cannot vote`;
    const message = `a new group would have no quorum, because ${who}. Start nodes that are down. For full or damaged disks, see: quorate status`;
    throw new QuorateError("NO_REPLICA", message, { outcome: "not-applied" });
  }
}

/**
 * Returns a node of a zone that is down, if the group would otherwise have its majority in one zone. An only node of a
 * zone does not count, because the placement would replace it instead of waiting for it.
 */
function fromMissingZone(fit: readonly CatalogNode[], unfit: readonly CatalogNode[]): readonly CatalogNode[] {
  if (fit.length < FIRST_MEMBER_COUNT || [...fit, ...unfit].some(({ zone }) => zone === "")) return [];
  const zones = new Set(fit.map(zoneWithSite));
  if (zones.size !== FIRST_MEMBER_COUNT - 1) return [];
  const outside = unfit.filter((node) => !zones.has(zoneWithSite(node)));
  const sharesZone = (node: CatalogNode): boolean =>
    outside.some((other) => other !== node && zoneWithSite(other) === zoneWithSite(node));
  return outside.filter(sharesZone).slice(0, 1);
}

/** Returns all fit nodes, and others up to `count`. */
function preferFit(nodes: readonly CatalogNode[], isFit: (disk: NodeDisk) => boolean, count: number): CatalogNode[] {
  const fit = nodes.filter(isFit);
  return [...fit, ...nodes.filter((node) => !isFit(node))].slice(0, Math.max(count, fit.length));
}
