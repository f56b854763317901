import { NODE_MAX } from "../ballot.ts";
import type { Member, Members, QuorumRule } from "./members.ts";
import { checkStandby, decodeStandby, encodeStandby } from "../standby/standby-codec.ts";
import { VOTERS_MAX } from "../quorum/quorum.ts";

const FORMAT_VERSION = 1;
/** The format of members with a standby or a timeline. All others keep format 1. */
const FORMAT_WITH_STANDBY = 2;
const QUORUM_KINDS: readonly QuorumRule["kind"][] = ["majority", "flexible", "zones"];
const HEAD_BYTES = 1 + 1 + 2 + 2 + 8 + 2 + 2;
const MEMBER_BYTES = 2 + 8 + 4;
const NON_VOTERS_MAX = 1_000;
const INCARNATION_MAX = 2 ** 48 - 1;

/**
 * Encodes a membership as the bytes of a log entry. Equal memberships give equal bytes.
 *
 * The fields are: format version, quorum rule (kind, prepare, accept), leaseMs, number of voters,
 * number of non-voters. Then follow node, incarnation and zone of each voter, and of each
 * non-voter. All numbers are big-endian. In format 2, the result of `encodeStandby` follows.
 */
export function encodeMembers(members: Members): Uint8Array {
  const all = [...members.voters, ...members.nonVoters];
  const tail = encodeStandby(members);
  const bytes = new Uint8Array(HEAD_BYTES + all.length * MEMBER_BYTES + tail.length);
  bytes.set(tail, bytes.length - tail.length);
  const view = new DataView(bytes.buffer);
  view.setUint8(0, tail.length === 0 ? FORMAT_VERSION : FORMAT_WITH_STANDBY);
  view.setUint8(1, QUORUM_KINDS.indexOf(members.quorum.kind));
  view.setUint16(2, members.quorum.prepare);
  view.setUint16(4, members.quorum.accept);
  view.setFloat64(6, members.leaseMs);
  view.setUint16(14, members.voters.length);
  view.setUint16(16, members.nonVoters.length);
  all.forEach((member, index) => {
    const at = HEAD_BYTES + index * MEMBER_BYTES;
    view.setUint16(at, member.node);
    view.setFloat64(at + 2, member.incarnation);
    view.setUint32(at + 10, member.zone);
  });
  return bytes;
}

/**
 * Decodes the bytes of a membership entry. Returns `null` if `encodeMembers` could not have
 * produced them, or if the membership is invalid.
 */
export function decodeMembers(bytes: Uint8Array): Members | null {
  const hasTail = bytes[0] === FORMAT_WITH_STANDBY;
  if (bytes.length < HEAD_BYTES || (bytes[0] !== FORMAT_VERSION && !hasTail)) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const kind = QUORUM_KINDS[view.getUint8(1)];
  const voterCount = view.getUint16(14);
  const count = voterCount + view.getUint16(16);
  const tailFrom = HEAD_BYTES + count * MEMBER_BYTES;
  if (kind === undefined || (hasTail ? bytes.length <= tailFrom : bytes.length !== tailFrom)) return null;
  const all: Member[] = [];
  for (let index = 0; index < count; index++) {
    const at = HEAD_BYTES + index * MEMBER_BYTES;
    all.push({ node: view.getUint16(at), incarnation: view.getFloat64(at + 2), zone: view.getUint32(at + 10) });
  }
  const plain: Members = {
    voters: all.slice(0, voterCount),
    nonVoters: all.slice(voterCount),
    quorum: { kind, prepare: view.getUint16(2), accept: view.getUint16(4) },
    leaseMs: view.getFloat64(6),
  };
  const members = hasTail ? decodeStandby(plain, bytes.subarray(tailFrom)) : plain;
  return members !== null && checkMembers(members) === null ? members : null;
}

/** Returns why a membership is invalid, as a sentence for people; `null` if it is valid. */
export function checkMembers(members: Members): string | null {
  const { voters, nonVoters, quorum } = members;
  if (voters.length < 1) return "a group needs at least one voter";
  if (voters.length > VOTERS_MAX) return `at most ${VOTERS_MAX} voters, not ${voters.length}`;
  if (nonVoters.length > NON_VOTERS_MAX) return `at most ${NON_VOTERS_MAX} non-voters, not ${nonVoters.length}`;
  const seenNodes = new Set<number>();
  for (const list of [voters, nonVoters]) {
    let last = 0;
    for (const { node, incarnation, zone } of list) {
      if (!Number.isInteger(node) || node < 1 || node > NODE_MAX) return `node ${node} is not in 1 … ${NODE_MAX}`;
      if (seenNodes.has(node)) return `node ${node} is listed twice`;
      if (node < last) return `nodes must ascend: ${node} follows ${last}`;
      if (!Number.isInteger(incarnation) || incarnation < 0 || incarnation > INCARNATION_MAX) {
        return `incarnation ${incarnation} of node ${node} is not in 0 … 2^48 - 1`;
      }
      if (!Number.isInteger(zone) || zone < 0 || zone > 0xffff_ffff)
        return `zone ${zone} of node ${node} is not in 0 … 2^32 - 1`;
      seenNodes.add(node);
      last = node;
    }
  }
  if (!(members.leaseMs >= 0 && members.leaseMs <= 3_600_000))
    return `leaseMs ${members.leaseMs} is not in 0 … 3,600,000`;
  const standbyReason = checkStandby(members);
  if (standbyReason !== null) return standbyReason;
  const { prepare, accept } = quorum;
  if (quorum.kind !== "flexible") {
    return prepare === 0 && accept === 0 ? null : `quorum sizes belong to flexible quorums, not to ${quorum.kind}`;
  }
  for (const size of [prepare, accept]) {
    if (!Number.isInteger(size) || size < 1 || size > voters.length)
      return `a quorum of ${size} of ${voters.length} voters`;
  }
  return prepare + accept > voters.length
    ? null
    : `a prepare quorum of ${prepare} and an accept quorum of ${accept} of ${voters.length} voters may have no voter in common`;
}

/** Whether two memberships are equal in every field. */
export function sameMembers(one: Members, other: Members): boolean {
  const left = encodeMembers(one);
  const right = encodeMembers(other);
  return left.length === right.length && left.every((byte, index) => byte === right[index]);
}
