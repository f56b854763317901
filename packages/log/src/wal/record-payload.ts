import { decodeMembers, type DurableRecord, encodeMembers, type HeardPeer, type MembershipEpoch } from "@quorate/paxos";
import { dataViewOf, getUint64, setUint64, viewOf } from "./format.ts";

type LeaseRecord = DurableRecord & { readonly kind: "lease" };

/** Payload size of a lease record in bytes: two 64-bit floats. */
const LEASE_BYTES = 16;

/**
 * Maximum number of damaged slots that the log lists for one group. If more are damaged, the
 * promised ballot of the group counts as lost too. The node then abstains in this group.
 */
export const FAULTY_SLOTS_MAX: number = 1 << 20;

/** Encodes a membership: its slot (8 bytes), its ballot floor (8 bytes), and its members. */
export function encodeEpoch(epoch: MembershipEpoch): Uint8Array {
  const members = encodeMembers(epoch.members);
  const bytes = new Uint8Array(16 + members.length);
  const view = viewOf(bytes);
  setUint64(view, 0, epoch.slot);
  setUint64(view, 8, epoch.floor);
  bytes.set(members, 16);
  return bytes;
}

/** Decodes the output of {@link encodeEpoch}; returns `null` for any other bytes. */
export function decodeEpoch(bytes: Uint8Array): MembershipEpoch | null {
  if (bytes.length < 16) return null;
  const view = viewOf(bytes);
  const members = decodeMembers(bytes.subarray(16));
  return members === null ? null : { members, slot: getUint64(view, 0), floor: getUint64(view, 8) };
}

/** Encodes ascending slots as ranges, so that many damaged slots in a row take few bytes. */
export function encodeSlots(slots: readonly number[]): Uint8Array {
  return encodeUint64s(toRanges(slots));
}

/** Decodes the output of {@link encodeSlots}; returns `null` for any other bytes. */
export function decodeSlots(bytes: Uint8Array): readonly number[] | null {
  return fromRanges(decodeUint64s(bytes));
}

/** Encodes the two numbers of a lease record as 64-bit floats. */
export function encodeLease({ leaseMsMax, membershipSlot }: LeaseRecord): Uint8Array {
  const bytes = new Uint8Array(LEASE_BYTES);
  const view = viewOf(bytes);
  view.setFloat64(0, leaseMsMax, true);
  view.setFloat64(8, membershipSlot, true);
  return bytes;
}

/** Decodes the output of {@link encodeLease}; returns `null` for any other bytes. */
export function decodeLease(bytes: Uint8Array): LeaseRecord | null {
  if (bytes.length !== LEASE_BYTES) return null;
  const view = viewOf(bytes);
  return { kind: "lease", leaseMsMax: view.getFloat64(0, true), membershipSlot: view.getFloat64(8, true) };
}

function encodeUint64s(values: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(values.length * 8);
  const view = viewOf(bytes);
  for (let index = 0; index < values.length; index++) setUint64(view, index * 8, values[index]!);
  return bytes;
}

function decodeUint64s(bytes: Uint8Array): readonly number[] {
  const view = viewOf(bytes);
  const values: number[] = [];
  for (let at = 0; at + 8 <= bytes.length; at += 8) values.push(getUint64(view, at));
  return values;
}

/**
 * Returns the first and the last slot of each range of consecutive slots. `slots` must be
 * ascending.
 */
function toRanges(slots: readonly number[]): readonly number[] {
  const ranges: number[] = [];
  for (const slot of slots) {
    if (ranges.length > 0 && ranges[ranges.length - 1] === slot - 1) ranges[ranges.length - 1] = slot;
    else ranges.push(slot, slot);
  }
  return ranges;
}

/**
 * Converts the output of {@link toRanges} back to slots. Returns `null` if a range is invalid, or
 * if there are more than `FAULTY_SLOTS_MAX` slots.
 */
function fromRanges(ranges: readonly number[]): readonly number[] | null {
  const slots: number[] = [];
  for (let at = 0; at < ranges.length; at += 2) {
    const from = ranges[at]!;
    const to = ranges[at + 1] ?? -1;
    if (to < from || to - from + slots.length >= FAULTY_SLOTS_MAX) return null;
    for (let slot = from; slot <= to; slot++) slots.push(slot);
  }
  return slots;
}

const PEER_BYTES = 32;

/**
 * Buffer for the payloads of `heard` records, which say what the peers have reported. Almost every
 * write unit has such a record, so a new buffer for each payload would take too much time. When
 * this buffer is full, a new one replaces it.
 */
let peersBuffer: Uint8Array = new Uint8Array(0);
let peersView: DataView = dataViewOf(peersBuffer);
let peersUsed = 0;

/**
 * Encodes the peers of a `heard` record. Each peer has a node id, the ids of its disk (incarnation)
 * and of its process (life), and the highest write unit that it has reported.
 */
export function encodePeers(peers: readonly HeardPeer[]): Uint8Array {
  const length = peers.length * PEER_BYTES;
  if (peersUsed + length > peersBuffer.length) {
    peersBuffer = new Uint8Array(Math.max(length, 128 * PEER_BYTES));
    peersView = dataViewOf(peersBuffer);
    peersUsed = 0;
  }
  let at = peersUsed;
  for (const { node, incarnation, life, unit } of peers) {
    setUint64(peersView, at, node);
    setUint64(peersView, at + 8, incarnation);
    setUint64(peersView, at + 16, life);
    setUint64(peersView, at + 24, unit);
    at += PEER_BYTES;
  }
  const bytes = peersBuffer.subarray(peersUsed, at);
  peersUsed = at;
  return bytes;
}

/** Decodes the output of {@link encodePeers}. */
export function decodePeers(bytes: Uint8Array): readonly HeardPeer[] {
  const view = dataViewOf(bytes);
  const peers: HeardPeer[] = [];
  for (let at = 0; at + PEER_BYTES <= bytes.length; at += PEER_BYTES) {
    const node = getUint64(view, at);
    const incarnation = getUint64(view, at + 8);
    peers.push({ node, incarnation, life: getUint64(view, at + 16), unit: getUint64(view, at + 24) });
  }
  return peers;
}
