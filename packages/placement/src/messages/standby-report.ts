import {
  checkBoolean,
  checkInt,
  checkText,
  type Codec,
  listField,
  messageCodec,
  nameField,
  objectField,
} from "@quorate/base";
import type { StandbyProgress } from "@quorate/paxos";
import { SENTENCE_LENGTH_MAX } from "./step.ts";

/** The standby replicas of a group, as its leader sees them. */
export interface StandbyGroupReport extends Pick<StandbyProgress, "state" | "lagSlots" | "lagMs"> {
  readonly group: number;
}

/** What a node knows about the standby site. */
export interface StandbyReport {
  readonly timeline: number;
  /** Whether its replicas pause for a failover. */
  readonly isPaused: boolean;
  /** Whether an operator has allowed a fall-back, and whether even without the arbiter. */
  readonly mayFallBack: boolean;
  readonly isForced: boolean;
  /** Why the arbiter cannot be used, or why a failover does not continue, for people; empty if all is well. */
  readonly problem: string;
  /** The groups that it leads. They count as `catching-up` until the arbiter has stored that they are in sync. */
  readonly groups: readonly StandbyGroupReport[];
  /** Whether its last use of the arbiter has failed. */
  readonly lacksArbiter: boolean;
}

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);

/** Encodes the answer to the node request `standby`. */
export const standbyReportCodec: Codec<StandbyReport> = messageCodec(
  objectField<StandbyReport>({
    timeline: natural,
    isPaused: checkBoolean,
    mayFallBack: checkBoolean,
    isForced: checkBoolean,
    problem: checkText(SENTENCE_LENGTH_MAX),
    groups: listField(
      objectField<StandbyGroupReport>({
        group: natural,
        state: nameField({ "in-sync": 1, "catching-up": 2, waiting: 3, "fallen-back": 4, asynchronous: 5 }),
        lagSlots: natural,
        lagMs: natural,
      }),
      100_000,
    ),
    lacksArbiter: checkBoolean,
  }),
);
