import {
  checkBoolean,
  checkInt,
  checkList,
  checkNullable,
  checkText,
  type Codec,
  type Conversion,
  crc32c,
  listField,
  messageCodec,
  objectField,
  optionalField,
} from "@quorate/base";
import type { NodeDisk } from "@quorate/catalog";
import {
  ARBITER_LENGTH_MAX,
  type LogEnd,
  type LogTail,
  type Members,
  type MembershipEpoch,
  NODE_MAX,
  type SyncMark,
} from "@quorate/paxos";
import { membersField, membershipField } from "@quorate/placement";

/**
 * The topics of the node requests for a standby site, besides `TOPICS.standby` of the placement:
 *
 * - `survey`: what the node could contribute to a failover (`surveyCodec`).
 * - `detach`: makes the node take part in a failover (`decisionCodec`, `detachedCodec`).
 * - `failover`: lets the node decide on a failover to its site (`failoverCodecs`).
 * - `fallBack`: allows the node to continue without the standby (`forceCodec`).
 * - `rejoin`: lets the leader of the main group add the new disk of an awaited node (`rejoinCodec`).
 * - `tryArbiter`: fails unless the node can use the arbiter with these addresses (`addressesCodec`). The
 *   answer is the id of its record (`arbiterIdCodec`).
 */
export const STANDBY_TOPICS = {
  survey: "failover-survey",
  detach: "failover-detach",
  failover: "failover",
  fallBack: "fall-back",
  rejoin: "rejoin",
  tryArbiter: "try-arbiter",
} as const;

export interface TimelineId {
  readonly number: number;
  readonly id: number;
}

export interface GroupMark extends SyncMark {
  readonly group: number;
}

/** A failover that has been decided (standby rule 6). */
export interface Decision {
  /** The number of the new timeline. */
  readonly number: number;
  /** The timeline whose logs it continues. */
  readonly base: TimelineId;
  readonly site: string;
  /** Ascending by node. */
  readonly participants: readonly NodeDisk[];
  /** The arbiter that stored this decision (see `termsOf`), and its marks at that moment; empty if there is none. */
  readonly arbiter: string;
  readonly marks: readonly GroupMark[];
  /** Whether an operator has confirmed that the primary has not fallen back. */
  readonly isConfirmed: boolean;
  /** Whether it replaces a failover that `earlier` does not explain, and that may have opened some groups. */
  readonly isRetry: boolean;
  readonly lockPauseMs: number | null;
  /** An operator may set this later. */
  readonly acceptsLoss: boolean;
  /** See `TimelineStart.revision`. */
  readonly revision: number;
  /** Only if it replaces an unfinished failover (standby rule 16). Decisions that were stored before 0.4.0 lack it even then. */
  readonly earlier?: readonly EarlierFailover[] | undefined;
}

/** How the groups began in a timeline. See `Timeline.takeover`. */
export interface Outcome {
  readonly isLossy: boolean;
  readonly groups: readonly {
    readonly group: number;
    readonly voters: readonly NodeDisk[];
    readonly end: LogEnd | null;
    readonly lacksStandby: boolean;
  }[];
}

export interface EarlierFailover extends Omit<Decision, "earlier">, TimelineId {
  /** Null unless a node is known to have opened it. */
  readonly outcome: Outcome | null;
}

/** What a node has of one group. */
export interface GroupHoldings {
  readonly group: number;
  readonly chosen: MembershipEpoch;
  readonly undecided: readonly Members[];
  readonly tail: LogTail;
  readonly revision: number;
  /** Whether the replica has not seen the group open since the last failover. */
  readonly isProvisional: boolean;
  /** For how long the node has not heard the voters; null if this process never has. */
  readonly silentMs: number | null;
}

/** What a node has. */
export interface NodeHoldings extends NodeDisk {
  /** The number of groups in its catalog, including the main group. */
  readonly groupCount: number;
  readonly groups: readonly GroupHoldings[];
  /** The groups that it has left, each with the last slot that it knew to be chosen. */
  readonly left: readonly { readonly group: number; readonly slot: number }[];
}

export interface Survey {
  readonly timeline: TimelineId;
  /** The failover for which the node pauses; null if it does not. */
  readonly pausedFor: Decision | null;
  readonly holdings: NodeHoldings;
  /** The failover that has opened the node's timeline, if it took part. */
  readonly opened: { readonly decision: Decision; readonly outcome: Outcome } | null;
}

/** A participant's part in a failover. It stores this in its identity, and answers `detach` with it. */
export interface Detached {
  readonly decision: Decision;
  /** Null until its replicas have come to rest. It never changes afterwards. */
  readonly holdings: NodeHoldings | null;
}

/** The value of the key at the arbiter. */
export interface ArbiterRecord {
  /** New whenever the arbiter has lost the record. Members trust only the record with the id that they name. */
  readonly id: string;
  /** An arbiter at this revision was restored, or has failed over, since the record was written. */
  readonly voidFrom: number;
  readonly timeline: TimelineId;
  /** The decision that began `timeline`, until a leader of that timeline stores a mark. */
  readonly decision: Decision | null;
  readonly marks: readonly GroupMark[];
}

export interface FailoverRequest {
  /** Whether to continue although writes may be lost. */
  readonly acceptsLoss: boolean;
  /** Whether to continue although the primary still leads, or although no arbiter vouches for the standby. */
  readonly isForced: boolean;
  /** Whether only to say what would be lost. */
  readonly isDryRun: boolean;
  /** See `TimelineStart.lockPauseMs`. */
  readonly lockPauseMs: number | null;
  /** In a repeated request, the timeline before the first one. A later timeline is then the answer. */
  readonly after?: number | undefined;
}

/** A group that may lose writes in a failover. */
export interface GroupLoss {
  readonly group: number;
  readonly why: string;
  /** The last revision that certainly survives. */
  readonly revision: number;
  /** How long ago the standby last heard the group's voters; null if that is not known. */
  readonly silentMs: number | null;
}

export interface FailoverResult {
  readonly timeline: number;
  readonly participants: readonly number[];
  /** False for a dry run, and if a loss was not accepted. */
  readonly isOpen: boolean;
  /** Empty if nothing is lost. */
  readonly losses: readonly GroupLoss[];
}

export interface RejoinRequest extends NodeDisk {
  /** The number of the newest timeline whose data the node has set aside. */
  readonly setAside: number;
}

const GROUPS_MAX = 100_000;
const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const text = checkText(ARBITER_LENGTH_MAX);
const diskFields = { node: checkInt(1, NODE_MAX), incarnation: natural };
const timelineField = objectField<TimelineId>({ number: natural, id: natural });
const marksField = listField(
  objectField<GroupMark>({
    group: natural,
    ballot: natural,
    membersSlot: natural,
    number: natural,
    isInSync: checkBoolean,
  }),
  GROUPS_MAX,
);

function nullable<T>({ encode, decode }: Conversion<T>): Conversion<T | null> {
  return {
    encode: (value) => (value === null ? null : encode(value)),
    decode: (value) => (value === null ? null : decode(value)),
  };
}

const disksField = listField(objectField<NodeDisk>(diskFields), NODE_MAX);

const outcomeField = objectField<Outcome>({
  isLossy: checkBoolean,
  groups: listField(
    objectField<Outcome["groups"][number]>({
      group: natural,
      voters: disksField,
      end: nullable(objectField<LogEnd>({ slot: natural, ballot: natural })),
      lacksStandby: checkBoolean,
    }),
    GROUPS_MAX,
  ),
});

const decisionFields = {
  number: checkInt(1, 2 ** 32 - 1),
  base: timelineField,
  site: text,
  participants: disksField,
  arbiter: text,
  marks: marksField,
  isConfirmed: checkBoolean,
  isRetry: checkBoolean,
  lockPauseMs: checkNullable(natural),
  acceptsLoss: checkBoolean,
  revision: natural,
};

const earlierField = objectField<EarlierFailover>({ ...decisionFields, id: natural, outcome: nullable(outcomeField) });

const decisionField = objectField<Decision>({
  ...decisionFields,
  earlier: optionalField(listField(earlierField, GROUPS_MAX)),
});

const holdingsField = objectField<NodeHoldings>({
  ...diskFields,
  groupCount: natural,
  groups: listField(
    objectField<GroupHoldings>({
      group: natural,
      chosen: membershipField,
      undecided: listField(membersField, GROUPS_MAX),
      tail: objectField<LogTail>({
        chosenTo: natural,
        promised: natural,
        runs: listField(objectField<LogTail["runs"][number]>({ slotTo: natural, ballot: natural }), GROUPS_MAX),
      }),
      revision: natural,
      isProvisional: checkBoolean,
      silentMs: checkNullable(natural),
    }),
    GROUPS_MAX,
  ),
  left: listField(objectField<NodeHoldings["left"][number]>({ group: natural, slot: natural }), GROUPS_MAX),
});

export const decisionCodec: Codec<Decision> = messageCodec(decisionField);

export const surveyCodec: Codec<Survey> = messageCodec(
  objectField<Survey>({
    timeline: timelineField,
    pausedFor: nullable(decisionField),
    holdings: holdingsField,
    opened: nullable(objectField<NonNullable<Survey["opened"]>>({ decision: decisionField, outcome: outcomeField })),
  }),
);

export const detachedCodec: Codec<Detached> = messageCodec(
  objectField<Detached>({ decision: decisionField, holdings: nullable(holdingsField) }),
);

export const arbiterRecordCodec: Codec<ArbiterRecord> = messageCodec(
  objectField<ArbiterRecord>({
    id: text,
    voidFrom: natural,
    timeline: timelineField,
    decision: nullable(decisionField),
    marks: marksField,
  }),
);

export const failoverCodecs: { readonly request: Codec<FailoverRequest>; readonly result: Codec<FailoverResult> } = {
  request: messageCodec(
    objectField<FailoverRequest>({
      acceptsLoss: checkBoolean,
      isForced: checkBoolean,
      isDryRun: checkBoolean,
      lockPauseMs: checkNullable(natural),
      after: optionalField(natural),
    }),
  ),
  result: messageCodec(
    objectField<FailoverResult>({
      timeline: natural,
      participants: checkList(natural, NODE_MAX),
      isOpen: checkBoolean,
      losses: listField(
        objectField<GroupLoss>({ group: natural, why: text, revision: natural, silentMs: checkNullable(natural) }),
        GROUPS_MAX,
      ),
    }),
  ),
};

export const rejoinCodec: Codec<RejoinRequest> = messageCodec(
  objectField<RejoinRequest>({ ...diskFields, setAside: natural }),
);

export const forceCodec: Codec<{ readonly isForced: boolean }> = messageCodec(objectField({ isForced: checkBoolean }));

export const addressesCodec: Codec<{ readonly addresses: string }> = messageCodec(objectField({ addresses: text }));

export const arbiterIdCodec: Codec<{ readonly id: string }> = messageCodec(objectField({ id: text }));

/** Two nodes that decide alike begin the same timeline, and so do not block each other. */
export function timelineOf(decision: Decision): TimelineId {
  return {
    number: decision.number,
    id: crc32c(decisionCodec.encode({ ...decision, acceptsLoss: false, revision: 0 })),
  };
}
