/** For the other packages of the workspace: users cannot import this file. ../README.md has a map of the package. */
export * from "./index.ts";
export { NO_BALLOT, NODE_MAX, nextBallot, nodeOf, counterOf, showBallot } from "./ballot.ts";
export { checkMembers, decodeMembers, encodeMembers } from "./membership/members-codec.ts";
export { VOTERS_MAX } from "./quorum/quorum.ts";
export { InvariantError } from "./invariants.ts";
export { slotsAheadMax } from "./config.ts";
export { ElectionTimeout } from "./election/election-timeout.ts";
export { ENTRY_OVERHEAD_BYTES, NO_BYTES } from "./entry.ts";
export { PROBE_TIMEOUTS } from "./leader/idle-leader.ts";
export { sameMembers } from "./membership/members-codec.ts";
export { CLOCK_PAUSE_MS_MAX } from "./reads/lease.ts";
export { SLOT_MAX } from "./message.ts";
export { ARBITER_LENGTH_MAX, STANDBY_MODES } from "./standby/standby-codec.ts";
export { isSynchronous, plainMember, standbyReplicasOf } from "./standby/standby-replicas.ts";
export { findLogEnd, keepLogEnd } from "./standby/lost-entries.ts";
export { must } from "./invariants.ts";
