/**
 * Multi-Paxos without clocks, sockets, disks or promises. Begin with `engine.ts`.
 *
 * - `election/`: when a node tries to lead, and the prepare phase.
 * - `leader/`, `acceptor/`, `learner/`: the roles. Idle groups are in `leader/idle-leader.ts`.
 * - `quorum/`, `membership/`: what counts as a quorum, and how members change and leave.
 * - `reads/`: linearizable reads and leases.
 * - `standby/`: waiting for a second site.
 * - `hosting/`: recovery, codecs and the chosen log, for users who run the engine without `quorate/log`.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export * from "./index.ts";
export { slotsAheadMax } from "./config.ts";
export { ElectionTimeout } from "./election/election-timeout.ts";
export { NO_BYTES } from "./entry.ts";
export { PROBE_TIMEOUTS } from "./leader/idle-leader.ts";
export { sameMembers } from "./membership/members-codec.ts";
export { CLOCK_PAUSE_MS_MAX } from "./reads/lease.ts";
export { SLOT_MAX } from "./message.ts";
export { ARBITER_LENGTH_MAX, STANDBY_MODES } from "./standby/standby-codec.ts";
export { isSynchronous, plainMember, standbyReplicasOf } from "./standby/standby-replicas.ts";
export { findLogEnd, keepLogEnd } from "./standby/lost-entries.ts";
export { must } from "./invariants.ts";
