/** All invariants that the simulator checks, by the ids that reports use. */
export const INVARIANTS = {
  A1: "The promised ballot on a disk never decreases, not even across restarts.",
  A2: "A promise, vote, lease grant or watermark is on the sender's disk before the message leaves.",
  A3: "A node sends no promise, vote or heartbeat reply for a ballot below the one that it has promised. A vote counts as a promise.",
  A4: "A node never votes for two values in the same slot and ballot.",
  A5: "A promise reports the highest vote in every slot that it covers, and covers no slot whose votes are unknown.",
  B1: "Only one process of one node uses a ballot.",
  B2: "All accept messages for one slot and ballot carry the same value.",
  B3: "A leader proposes the value of the highest vote that its prepare quorum reported, and the chosen value where one is chosen.",
  B4: "A leader has promises from a prepare quorum, and a quorum has stored what it reports as chosen.",
  C1: "At most one value is chosen in a slot.",
  C2: "A node considers only chosen values as chosen.",
  C3: "A chosen value stays on a disk of every quorum that a later leader may ask.",
  C4: "Every chosen value was requested by a client or created by the log itself.",
  D1: "Each replica applies every slot once and in order, or skips ahead by installing a snapshot.",
  D2: "The value applied in a slot is the chosen one.",
  D3: "After the same slot, the whole state is the same on every replica, byte for byte.",
  D4: "The slot up to which a replica knows the log as chosen never decreases while its process runs.",
  D5: "After the same slot, every replica has the same revision, log time and digest of results.",
  D6: "The results and contents of the store and of keyed machines are those of a plain map that applies the same commands.",
  D7: "A group applies commands only for keys that it owns.",
  E1: "A snapshot has the state at the slot where it was begun, and restoring it yields exactly that state.",
  E2: "The log is trimmed only up to a complete, durable snapshot.",
  E3: "After installing a snapshot, a replica continues with the next slot.",
  E4: "Installing a snapshot or trimming the log lowers no promised ballot and loses no vote for a later slot.",
  F1: "A request is applied at most once.",
  F2: "All replies to one request are the same, byte for byte.",
  F3: "A session expires exactly when the log says so, and no request of an expired session has an effect.",
  G1: "Every replica switches to a new membership at the same slot.",
  G2: "No node votes above a membership change before that change is chosen by the previous members.",
  G3: "A leader proposes one membership change at a time, and only once an entry of its own ballot is chosen.",
  G4: "Only votes of current voters count.",
  G5: "A node whose disk was wiped never votes under its old incarnation.",
  G6: "Above a membership change, no node promises or votes in a ballot below the lowest one that the change allows.",
  G7: "A new version of a machine comes into force only while every voter supports it.",
  G8: "A leader proposes only members of which a quorum has answered it recently and has caught up with the log.",
  G9: "A replica deletes its data only if it was removed from its group.",
  G10: "A group refuses a membership change that was planned on members that are no longer in force.",
  H1: "At most one node believes that it holds the lease, by its own clock.",
  H2: "A read shows every write and linearizable read that was answered before it began.",
  H3: "A leader answers no read before an entry that it proposed in its ballot is chosen.",
  H4: "Until a lease grant expires or is released, its node supports no higher ballot, not even after a restart.",
  H5: "A lease ends before the grants of a quorum that it relies on.",
  H6: "A read without a lease is confirmed by a quorum, in a heartbeat round that began after the read arrived.",
  H7: "A read is answered from a state that includes its read index. It relies on a lease only while its node leads and the lease is valid.",
  I1: "A lock never has more holders than it allows, neither in the log nor in what clients believe.",
  I2: "Each grant of a lock has a higher fencing token than all earlier grants that conflict with it.",
  I3: "Only live sessions acquire locks.",
  I4: "Locks are granted in the order of the requests.",
  I5: "No request waits for locks that are all available to it.",
  I6: "The state, signal and remaining time of a held lock agree, and a lost lock stays lost.",
  J1: "The operations that clients saw are linearizable.",
  J2: "An acknowledged write is in the log, at the revision that the client received.",
  J3: "A request that was reported as not applied is never applied.",
  J4: "A watch delivers every change once, in order and with whole revisions, across reconnects.",
  J5: "A read of level session shows at least everything that its client has seen before.",
  J6: "A read of the store or of a keyed machine shows the keys as they were at the revision of its reply.",
  J7: "Replies about lock holders, election leaders and forced releases are correct and in order.",
  J8: "A watch survives every outage. Only its user ends it.",
  J9: "A relayed connection between two nodes delivers its messages in the order in which they were sent, without repeats or gaps.",
  K1: "A healed cluster soon has an open leader, answers all calls, and its replicas agree.",
  K2: "A healed cluster elects its leader within a few ballots.",
  K3: "In a healed cluster, the number of messages, the queues and the logs stay in proportion to the work.",
  K4: "Once the healed cluster has settled, every call is answered in time.",
  K5: "Once the healed cluster has settled, no session in use expires and no lock is lost.",
  K6: "Once the healed cluster has settled, its leader keeps leading.",
  K7: "A leader with a full disk hands over while a quorum of the other voters has space.",
  L1: "Repeating a run gives exactly the same run.",
  M1: "Recovery reads everything that was synced. Of later writes, it reads at most a prefix.",
  M2: "Recovery reports an unreadable synced record as damaged, never as missing.",
  M3: "After a failed sync of the log, the same process does not write to it again.",
  M4: "Recovery starts from the newest snapshot and the log that continues it.",
  O1: "An entry takes effect only on top of the state that its proposer knew. A void entry changes nothing.",
  O2: "Log time never advances faster than real time, within the bound on clock drift.",
  O3: "A new leader continues from the log time that the last one reported to it.",
  P3: "A healed cluster soon has the voters of each keyed group in as many zones as possible.",
  P4: "Once all replicas are on the right nodes, the placement controllers change no members.",
  P5: "A healed cluster soon has enough voters in each keyed group, and none on dead or leaving nodes if others are free.",
  P6: "A replica that returns to its group knows no older members than before.",
  U1: "The user's own invariants hold.",
  W1: "The promised ballot on a disk never decreases, not even if the replica leaves its group and returns.",
  W2: "An idle group answers within two election timeouts, also if a link is cut or a node is down.",
  W3: "The log of a node stays within its budget, also if a group is idle.",
  W4: "While group 1 has no quorum, the other groups answer.",
  X1: "No step throws an error.",
  X2: "A node stops serving only because of a fault of its disk.",
  X3: "No command makes a state machine throw an error.",
} as const;

/** The id of one of the {@link INVARIANTS}. */
export type InvariantId = keyof typeof INVARIANTS;

/** The first violation of an invariant in a run. */
export interface Violation {
  readonly invariant: InvariantId;
  /** Describes what happened, with names and numbers. */
  readonly witness: string;
  /** True time in milliseconds since the start of the run. */
  readonly atMs: number;
}

/**
 * Reports a violation of an invariant. `witness` describes it with names and numbers. The function
 * does not throw: the current step finishes, and then the run ends.
 */
export type Report = (invariant: InvariantId, witness: string) => void;
