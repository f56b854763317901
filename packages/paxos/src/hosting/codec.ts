/**
 * Encodes records and messages for hosts that users write. Quorate's own nodes use other formats.
 *
 * Users store these bytes, and the order of kinds and fields below is the format. Add a kind at the end. Any other
 * change needs a new format byte, and the old format must stay readable.
 */
import type { DurableRecord, HeardPeer } from "../acceptor/record.ts";
import type { Entry } from "../entry.ts";
import { decodeMembers, encodeMembers } from "../membership/members-codec.ts";
import type { Members, MembershipEpoch } from "../membership/members.ts";
import type { Message, Sender } from "../message.ts";
import {
  byteString,
  decodeFrame,
  encodeFrame,
  type Field,
  list,
  number,
  oneOf,
  optional,
  struct,
  union,
} from "./fields.ts";

/** Records that a host stores in one atomic write. */
export interface WriteUnit {
  /** The number of the write: 1, 2, 3 and so on. After a restart, it continues from `DurableState.unit`. */
  readonly unit: number;
  readonly records: readonly DurableRecord[];
}

const RECORDS_FORMAT = 1;
const MESSAGE_FORMAT = 2;

const flag = oneOf([false, true]);
const numbers = list(number);
const entry = struct<Entry>({
  slot: number,
  ballot: number,
  origin: number,
  anchored: flag,
  kind: oneOf(["batch", "noop", "members"]),
  bytes: byteString,
});
const entries = list(entry);

const members: Field<Members> = {
  write: (value, parts) => byteString.write(encodeMembers(value), parts),
  read(take) {
    const value = decodeMembers(byteString.read(take));
    if (value === null) throw new RangeError("a membership is invalid");
    return value;
  },
};

const record = union<DurableRecord>({
  promised: { ballot: number },
  accepted: { entry },
  members: { membership: struct<MembershipEpoch>({ members, slot: number, floor: number }) },
  chosen: { slot: number },
  faulty: { slots: numbers, regainedAt: optional(number) },
  heard: { peers: list(struct<HeardPeer>({ node: number, incarnation: number, life: number, unit: number })) },
  lease: { leaseMsMax: number, membershipSlot: number },
});
const writeUnit = struct<WriteUnit>({ unit: number, records: list(record) });

const envelope = struct<{ sender: Sender; message: Message }>({
  sender: struct<Sender>({ node: number, incarnation: number, life: number, unit: number, unitAtStart: number }),
  message: union<Message>({
    "pre-vote": { ballot: number, chosenTo: number },
    "pre-vote-answer": { ballot: number, granted: flag, promised: number, chosenTo: number },
    prepare: { ballot: number, slotFrom: number, chosenTo: number },
    promise: { ballot: number, slotFrom: number, slotTo: number, chosenTo: number, votes: entries, faulty: numbers },
    reject: { ballot: number, promised: number },
    accept: { ballot: number, startSlot: number, entries, ackFrom: number, ackTo: number },
    accepted: { ballot: number, acceptedTo: number, chosenTo: number },
    heartbeat: { ballot: number, round: number, startSlot: number, ackFrom: number, ackTo: number, chosenTo: number },
    "heartbeat-answer": {
      ballot: number,
      life: number,
      round: number,
      acceptedTo: number,
      chosenTo: number,
      grantedMs: number,
    },
    fetch: { slotFrom: number },
    learn: { entries, floors: numbers, chosenTo: number },
    "read-request": { token: number },
    "read-bound": { life: number, token: number, bound: number },
    resign: { ballot: number, successor: number },
  }),
});

/** Encodes the records of one write, with a checksum. */
export function encodeRecords(write: WriteUnit): Uint8Array {
  return encodeFrame(RECORDS_FORMAT, writeUnit, write);
}

/**
 * Decodes the result of `encodeRecords`, for `restoreState`.
 *
 * @throws RangeError if the bytes are damaged. Never skip such a write: the node would forget its votes.
 */
export function decodeRecords(bytes: Uint8Array): WriteUnit {
  try {
    return decodeFrame(RECORDS_FORMAT, writeUnit, bytes);
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    const advice =
      "Do not skip them. If they are damaged, keep them, and replace this member by one with a new incarnation.";
    throw new RangeError(`Cannot decode stored records: ${cause.message}. ${advice}`, { cause });
  }
}

/** Encodes a message and the `sender` of its output, with a checksum. */
export function encodeMessage(sender: Sender, message: Message): Uint8Array {
  return encodeFrame(MESSAGE_FORMAT, envelope, { sender, message });
}

/** Returns the arguments for `Engine.receive`; null if the bytes are damaged or of an unknown format. Drop them then. */
export function decodeMessage(bytes: Uint8Array): { readonly sender: Sender; readonly message: Message } | null {
  try {
    return decodeFrame(MESSAGE_FORMAT, envelope, bytes);
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}
