import type { Suspect } from "@quorate/machine";
import type { Ballot } from "@quorate/paxos";

/** The states of a {@link Ruling}, in the order in which it can pass through them. */
export const RULING_STATES = ["renounced", "forced", "skipped"] as const;

/** A call of a state machine, by its position in the log. */
export interface Step {
  readonly slot: number;
  /** See `MachineCall.index`. */
  readonly index: number;
}

/** What a replica has durably decided about one call of a state machine (rule 28). */
export interface Ruling extends Step {
  /** The origin of the entry in that slot. */
  readonly origin: Ballot;
  /**
   * - `renounced`: the replica has never completed the call, and will never run it.
   * - `forced`: the replica will never run it, because an operator said so.
   * - `skipped`: the replicas have agreed to skip it.
   */
  readonly state: (typeof RULING_STATES)[number];
  /** Names the machine, the key and the request, for people. */
  readonly what: string;
}

/** How far a replica has come. A replica that cannot apply its next entry asks its peers for this. */
export interface Progress {
  readonly kind: "progress";
  readonly wantsAnswer: boolean;
  readonly appliedTo: number;
  /** The sender has itself run every call of the slots above this one, up to `appliedTo`. */
  readonly ranFrom: number;
  /** The sender has got past the calls below this index in the slot after `appliedTo`. */
  readonly failedIndex: number;
  /** The slot at which the sender's state was found to be wrong; 0 if it was not. */
  readonly divergedAt: number;
  /** The last slot at which the sender's state is known to be that of the majority. */
  readonly agreedTo: number;
  readonly rulings: readonly Ruling[];
}

/** A checksum of one machine's state. The machine is named by the CRC-32C of its name. */
export type StateDigest = readonly [machine: number, digest: number];

/** The checksums of a replica's state after `slot` (rule 29). */
export interface AuditReport {
  readonly kind: "audit";
  readonly slot: number;
  /** Empty if the sender is refuted. */
  readonly digests: readonly StateDigest[];
  readonly wantsAnswer: boolean;
  /** Whether the sender differs from a voter, and has found no majority yet. */
  readonly isInDoubt: boolean;
}

/** How well the state of a replica would serve as the one that counts in a dispute (stop rule 7). */
export const Claim = {
  /** It is refuted, or has not checked its replay yet. */
  none: 0,
  /** A majority or a keeper has another state. */
  overruled: 1,
  /** It differs from a voter, and no majority has decided. */
  contested: 2,
  undoubted: 3,
} as const;

/** What a replica tells its leader while it objects, or while a dispute is open (stop rules 4 and 7). */
export interface Standing {
  readonly kind: "standing";
  /** The last round that the sender has applied. */
  readonly round: number;
  /** See `Claim`. */
  readonly claim: number;
  /** The machines that must be stopped. */
  readonly suspects: readonly Suspect[];
}

/**
 * Requests checksums of single keys of `machine` after `slot`, from key number `from` on. If
 * `machine` is empty, requests the digests of the results after each slot from `from` on.
 */
export interface DetailsWanted {
  readonly kind: "details-wanted";
  readonly slot: number;
  readonly machine: string;
  readonly from: number;
}

/** The answer to {@link DetailsWanted}. The keys of the digests of results are slots. */
export interface Details extends Omit<DetailsWanted, "kind"> {
  readonly kind: "details";
  readonly digests: readonly (readonly [key: string, digest: number])[];
}

/**
 * Requests bytes of the files of a snapshot, damaged or not, to mend the sender's own (rule 58). Slot 0 means the newest.
 */
export interface BytesWanted {
  readonly kind: "bytes-wanted";
  readonly slot: number;
  readonly position: number;
  readonly bytesMax: number;
}

/** The answer to {@link BytesWanted}. It may have fewer bytes, and has none if they are gone or unreadable. */
export interface LentBytes {
  readonly kind: "lent-bytes";
  readonly slot: number;
  readonly position: number;
  /** The size of the whole snapshot. */
  readonly bytesTotal: number;
  readonly bytes: Uint8Array;
}

/** The messages by which replicas deal with failed steps, with states that differ, and with damage. */
export type FaultMessage = Progress | AuditReport | Standing | DetailsWanted | Details | BytesWanted | LentBytes;
