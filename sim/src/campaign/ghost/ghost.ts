import type { RequestId } from "@quorate/base";
import type { FramePart, PeerMessage, StoredRecord, SyncedBytes } from "@quorate/log";
import type { Composite, Settlement } from "@quorate/machine";
import {
  type Accept,
  type DurableState,
  type DurableRecord,
  type Entry,
  type Member,
  nodeOf,
  type Output,
  type Sender,
} from "@quorate/paxos";
import type { GhostListener } from "./ghost-listener.ts";
import { type ObservedRun, createBroadcaster, IgnoringObserver } from "../../world/facts/observer.ts";
import { DiskFacts } from "../../world/state/disk-facts.ts";
import type { DiskReader } from "../../world/state/disk-reader.ts";
import { GhostBallot } from "./ghost-ballot.ts";
import { GhostLog } from "./ghost-log.ts";
import { GhostNode } from "./ghost-node.ts";
import { type GhostTakeover, noopAt } from "./ghost-takeover.ts";
import { StepOutcomes } from "./step-outcomes.ts";
import { type Value, Values } from "../../world/state/value.ts";

/** What the ghosts of all timelines of a group share. A node takes its disk along into the next timeline. */
interface CommonFacts {
  eventCount: number;
  readonly values: Values;
  readonly nodes: Map<number, GhostNode>;
  /** In the order in which their timelines began. */
  readonly ghosts: Ghost[];
}

/**
 * The global state of one group in one timeline, against which the invariants are checked. The ghost sees every
 * disk, message and clock at the same time.
 *
 * To know what is durable, the ghost does not rely on the hosts. It reads each disk: new records as
 * they are synced, and the whole disk when a process starts.
 */
export class Ghost extends IgnoringObserver {
  readonly values: Values;
  readonly log: GhostLog;
  /** Outcomes of the requests in the step that a replica is currently taking. */
  readonly outcomes: StepOutcomes = new StepOutcomes();
  readonly ballots: Map<number, GhostBallot> = new Map<number, GhostBallot>();
  run: ObservedRun;
  /** The number of the group. */
  readonly group: number;
  readonly #disks: DiskReader;
  readonly #common: CommonFacts;
  readonly #nodes: Map<number, GhostNode>;
  #listener: GhostListener | null = null;

  /** @param disks - reads the records and snapshots of the group. */
  constructor(
    run: ObservedRun,
    group: number,
    disks: DiskReader,
    takeover: GhostTakeover | null = null,
    common: CommonFacts = { eventCount: 0, values: new Values(), nodes: new Map(), ghosts: [] },
  ) {
    super();
    this.#common = common;
    common.ghosts.push(this);
    this.values = common.values;
    this.#nodes = common.nodes;
    this.run = run;
    this.group = group;
    this.#disks = disks;
    this.log = new GhostLog((vote, firstValue) => {
      const ballot = this.ballots.get(vote.ballot);
      if (ballot !== undefined) ballot.hasChosen = true;
      this.#listener?.chosen(vote, firstValue);
    }, takeover);
  }

  /**
   * A logical clock. It advances when an engine starts or produces an output, and when a prepare
   * message arrives.
   */
  get eventCount(): number {
    return this.#common.eventCount;
  }

  get timeline(): number {
    return this.log.takeover?.timeline ?? 0;
  }

  /** Returns the ghost of a later timeline, whose log begins with this one up to `chosenTo`; -1 if nothing survives. */
  branch(takeover: GhostTakeover, chosenTo: number): Ghost {
    const ghost = new Ghost(this.run, this.group, this.#disks, takeover, this.#common);
    const valueAt = (slot: number): Value =>
      slot <= chosenTo ? this.log.chosen(slot)! : this.values.valueOf(noopAt(slot, 0));
    ghost.log.inherit(
      Array.from({ length: Math.max(chosenTo, takeover.emptyAt) }, (_, index) => valueAt(index + 1)),
      this.log.memberships.filter(({ slot }) => slot <= chosenTo),
    );
    return ghost;
  }

  /** Handles a node that has opened this timeline. `earlier` is the log of its last one. */
  admit(id: number, earlier: GhostLog): void {
    const node = this.node(id);
    node.timeline = this.timeline;
    if (node.knownChosenTo < 0) return;
    this.log.setInitialMembership(node.membership!.members);
    this.#listener?.replicaArrived(node, earlier);
  }

  /**
   * Sets the listeners, in the order in which they are called. `ignoringPrototype` is the prototype
   * of their base class, whose methods do nothing. A listener that does not override a method is
   * not called for that event.
   */
  setListeners(checkers: readonly GhostListener[], ignoringPrototype: object): void {
    this.#listener = createBroadcaster(ignoringPrototype, checkers) as GhostListener;
  }

  /**
   * Whether an entry that the leader of `ballot` proposed is chosen. This is true in two cases:
   * - A quorum has voted for such an entry in `ballot`.
   * - The first slot in which the leader proposes an entry is chosen, and is at most `slot`. This
   *   entry may already have been chosen in an earlier ballot. Nodes that know this acknowledge it
   *   without a new vote, so it may never get a quorum of votes in `ballot`.
   */
  hasChosen(ballot: number, slot: number): boolean {
    const ghostBallot = this.ballots.get(ballot);
    if (ghostBallot === undefined) return false;
    return (
      ghostBallot.hasChosen || (ghostBallot.startSlot > 0 && ghostBallot.startSlot <= Math.min(slot, this.log.chosenTo))
    );
  }

  /** Finds a ballot of this timeline or of an older one, which nodes follow until they promise a newer ballot. */
  findBallot(ballot: number): GhostBallot | undefined {
    const isOlderWithIt = (other: Ghost): boolean => other.timeline < this.timeline && other.ballots.has(ballot);
    return this.ballots.get(ballot) ?? this.#common.ghosts.findLast(isOlderWithIt)?.ballots.get(ballot);
  }

  /** Returns the state of a node, and creates it if necessary. */
  node(id: number): GhostNode {
    let node = this.#nodes.get(id);
    if (node === undefined) this.#nodes.set(id, (node = new GhostNode(id)));
    return node;
  }

  nodes(): Iterable<GhostNode> {
    return this.#nodes.values();
  }

  /** The time that the clocks of the nodes measure. */
  get trueMs(): number {
    return this.run.nowMs + (this.run.skippedMs ?? 0);
  }

  /** Current true time. */
  get nowMs(): number {
    return this.run.nowMs;
  }

  /**
   * Whether the clocks of all nodes have stayed within the drift bound so far. Otherwise leases and
   * log time guarantee nothing.
   */
  areAllWithinDrift(): boolean {
    for (let node = 1; node <= this.run.nodes; node++) if (!this.run.hasAlwaysKeptDriftBound(node)) return false;
    return true;
  }

  // ── processes and disks ──

  override processStarted(process: number): void {
    if (process <= this.run.nodes || this.#nodes.has(process)) this.readDisk(this.node(process));
  }

  override processDied(process: number): void {
    const node = this.#nodes.get(process);
    if (node === undefined) return;
    node.isAlive = false;
    node.openBallot = 0;
  }

  override powerLost(id: number): void {
    this.processDied(id);
  }

  override bytesSynced(id: number, path: string, synced: SyncedBytes): void {
    const node = this.node(id);
    node.lastSyncMs = this.nowMs;
    for (const { record, moved } of this.#disks.syncedRecords(id, path, synced))
      this.addDurableRecord(node, record, moved);
  }

  override fileRenamed(id: number, from: string): void {
    if (this.#disks.isSnapshot(from)) this.#readSnapshots(this.node(id));
  }

  override fileRemoved(id: number, path: string): void {
    const node = this.node(id);
    if (this.#disks.isSnapshot(path)) this.#readSnapshots(node);
    this.#listener?.fileGone(node, path);
  }

  override diskDamaged(id: number): void {
    this.node(id).isDamaged = true;
  }

  override diskReplaced(id: number, empty: boolean): void {
    const node = this.node(id);
    node.changeIdentity(node.member);
    node.isRefused = true;
    // An old copy of the disk may include the damaged data, so the node stays marked as damaged.
    if (!empty) return;
    node.isDamaged = false;
    node.brokenSnapshots.clear();
  }

  /** Handles a record that has become durable on a node. */
  addDurableRecord(node: GhostNode, record: StoredRecord, moved: boolean = false): void {
    const value = record.kind === "accepted" ? this.values.valueOf(record.entry) : null;
    const { hasLeft: hadLeft } = node.everDurable;
    node.addDurableRecord(record, value, moved);
    if (!moved) this.#removeUnsynced(node, record);
    if (record.kind === "accepted" && !node.isRefused && this.#isOfTimeline(record.entry.ballot))
      this.log.addVote(node.member, record.entry.ballot, value!);
    const isLeaving = node.everDurable.hasLeft && !hadLeft;
    if (isLeaving) {
      node.leave();
      this.log.forgetVotes(node.member);
    }
    this.#listener?.recordDurable(node, record, value);
    if (isLeaving) this.#listener?.replicaLeft(node, node.everDurable.trimmedTo);
  }

  /** Votes in the ballots of an older timeline choose nothing in this one, which has other quorums. */
  #isOfTimeline(ballot: number): boolean {
    return this.log.takeover === null || this.ballots.has(ballot);
  }

  /** Reads everything that a power loss would leave on the disk of a node. */
  readDisk(node: GhostNode): void {
    node.replaceDiskFacts(new DiskFacts());
    if (this.#disks.isGivenUp?.(node.id) === true) return this.diskReplaced(node.id, true);
    const incarnation = this.#disks.incarnationOf(node.id);
    // The records of the previous incarnation do not count for a new one.
    if (incarnation !== null && incarnation !== node.member.incarnation)
      node.changeIdentity({ node: node.id, incarnation, zone: 0 });
    this.#readSnapshots(node);
    // Records of other kinds repeat, so an old one on the disk would pass for an unsynced one.
    node.unsynced = node.unsynced.filter(({ kind }) => kind === "accepted" || kind === "promised");
    for (const { intact, damaged } of this.#disks.logOf(node.id)) {
      // The reader uses production code. A bug there could invent a vote that the node never cast.
      // Such a vote does not count here.
      for (const { record, moved } of intact)
        if (this.#mayHaveWritten(node, record)) this.addDurableRecord(node, record, moved);
      // The remains of a damaged write unit count only if the same records were durable before.
      for (const { record, moved } of damaged)
        if (node.everDurable.includesRecord(record)) this.addDurableRecord(node, record, moved);
    }
  }

  /**
   * Whether the node may have written this record. False only for a vote that it certainly never
   * cast.
   */
  #mayHaveWritten(node: GhostNode, record: StoredRecord): boolean {
    if (record.kind !== "accepted" || node.isRefused) return true;
    const { slot, ballot } = record.entry;
    const value = this.values.valueOf(record.entry);
    const durableVote = node.everDurable.votes.get(slot);
    if (durableVote !== undefined && (durableVote.ballot > ballot || durableVote.value === value)) return true;
    return node.votesWritten(slot).some((vote) => vote.ballot === ballot && vote.value === value);
  }

  /**
   * Returns the state in a complete snapshot of this slot on the node's disk, in chunks; null if
   * there is no such snapshot.
   */
  imageOf(id: number, slot: number): readonly Uint8Array[] | null {
    return this.#disks.imageOf(id, slot);
  }

  #readSnapshots(node: GhostNode): void {
    const snapshot = this.#disks.newestSnapshot(node.id, (slot) => node.brokenSnapshots.add(slot));
    const to = snapshot?.slot ?? 0;
    node.disk.snapshotTo = to;
    // A node that starts from a snapshot has promised the lowest ballot that its members allow.
    node.disk.promised = Math.max(node.disk.promised, snapshot?.membership.floor ?? 0);
    node.everDurable.snapshotTo = Math.max(node.everDurable.snapshotTo, to);
    this.#listener?.snapshotsRead(node);
  }

  /**
   * Removes a record that has become durable from the unsynced records of its node. Also removes
   * all records before it, because records become durable in the order in which they were written.
   */
  #removeUnsynced(node: GhostNode, record: StoredRecord): void {
    const { unsynced } = node;
    for (let index = 0; index < unsynced.length; index++) {
      if (!isSame(unsynced[index]!, record)) continue;
      unsynced.splice(0, index + 1);
      return;
    }
  }

  // ── engines ──

  override replicaBegan(id: number, self: Member, life: number, durable: DurableState): void {
    this.#common.eventCount += 1;
    const node = this.node(id);
    // Recovery may have rebuilt a torn block from parity. Its sync covered only that block, not the whole write unit.
    if (!node.isAlive && !node.isDamaged) this.readDisk(node);
    this.log.setInitialMembership(durable.memberships[0]!.members);
    if (node.member.incarnation !== self.incarnation) node.changeIdentity(self);
    node.knownChosenTo = durable.chosenTo;
    if (node.isDamaged) {
      this.#addRecoveredRecords(node, durable);
      node.startFromDamagedDisk(durable.base);
    }
    this.#listener?.replicaRecovered(node, durable);
    node.forgetUnsynced();
    node.life = life;
    node.isAlive = true;
    const last = durable.memberships.at(-1)!;
    node.promised = Math.max(durable.promised, ...durable.memberships.map(({ floor }) => floor));
    node.promisedBefore = node.promised;
    node.chosenTo = durable.base;
    node.appliedTo = durable.base;
    node.membership = last;
    node.membershipBefore = last;
    node.leader = 0;
    node.openBallot = 0;
    node.openBallotBefore = 0;
  }

  /**
   * Adds the records that recovery found on a damaged disk to the facts about this disk. Recovery
   * may use records of damaged write units that the ghost did not count when it read the disk. M1
   * checks that recovery returns no record that was never written.
   */
  #addRecoveredRecords(
    node: GhostNode,
    { accepted, promised, faulty, promisedLost, leaseMsMax, oldestLeaseMembershipSlot }: DurableState,
  ): void {
    for (const entry of accepted) node.disk.addRecord({ kind: "accepted", entry }, this.values.valueOf(entry), true);
    node.disk.addRecord({ kind: "promised", ballot: promised }, null, true);
    node.disk.addRecord({ kind: "lease", leaseMsMax, membershipSlot: oldestLeaseMembershipSlot }, null, true);
    node.disk.addRecord({ kind: "faulty", slots: faulty }, null, false);
    if (promisedLost) node.disk.addRecord({ kind: "promised-lost" }, null, true);
  }

  override output(id: number, output: Output, clockMs: number): void {
    this.#common.eventCount += 1;
    const node = this.node(id);
    node.promisedBefore = node.promised;
    node.membershipBefore = node.membership;
    node.openBallotBefore = node.openBallot;
    for (const record of output.records) this.#addProducedRecord(node, record);
    this.#listener?.outputProduced(node, output, clockMs);
    node.chosenTo = output.chosenTo;
    node.knownChosenTo = output.chosenTo;
    node.membership = output.membership;
    node.leader = output.leader;
    const isOpened = output.openBallot !== 0 && output.openBallot !== node.openBallot;
    node.openBallot = output.openBallot;
    if (isOpened) this.#listener?.leaderOpened(node, output.openBallot);
  }

  #addProducedRecord(node: GhostNode, record: DurableRecord): void {
    const value = record.kind === "accepted" ? this.values.valueOf(record.entry) : null;
    this.#listener?.recordProduced(node, record, value);
    node.unsynced.push(record);
    if (record.kind === "faulty" && record.regainedAt !== undefined) this.#regainVote(node);
    if (record.kind === "promised") {
      node.promised = Math.max(node.promised, record.ballot);
      const existingBallot = this.ballots.get(record.ballot);
      if (
        nodeOf(record.ballot) === node.id &&
        (existingBallot === undefined || (existingBallot.life !== node.life && !existingBallot.isUsed))
      ) {
        node.prepareReceivedAt.set(record.ballot, this.eventCount);
        this.ballots.set(record.ballot, new GhostBallot(record.ballot, node.id, node.life, this.eventCount));
      }
    } else if (record.kind === "accepted") {
      node.addVote(record.entry.slot, record.entry.ballot, value!, this.eventCount);
    }
  }

  /**
   * Notes what a node may forget once it has regained its vote (rule 5). The slot in its record does not count: it keeps the
   * duty for each vote that may have chosen an entry, and for each promise that a leader or a running candidate can use.
   */
  #regainVote(node: GhostNode): void {
    let votedBallot = 0;
    let slot = node.chosenTo;
    for (const [votedSlot, { ballot }] of node.everDurable.votes) {
      // A higher ballot is that of a chosen entry which the node has copied.
      if (ballot > node.everPromised) continue;
      votedBallot = Math.max(votedBallot, ballot);
      if (this.log.voteIn(votedSlot, ballot)?.isChosen === true) slot = Math.max(slot, votedSlot);
    }
    node.regained.push({ slot, ballot: node.promised });
    const owed = this.#hasRunningCandidate(node, node.everPromised) ? node.everPromised : votedBallot;
    node.everPromised = Math.max(owed, Math.min(node.everPromised, node.promised));
    // No survey can find a ballot whose prepare has reached nobody. It has no proposals, so the node may use it again.
    for (const own of this.ballots.values())
      if (own.node === node.id && own.ballot > node.promised && own.startSlot === 0) own.isUsed = false;
  }

  /** Whether the process that has prepared `ballot` still runs, on another voter of the members that `node` knows. */
  #hasRunningCandidate(node: GhostNode, ballot: number): boolean {
    const prepared = this.ballots.get(ballot);
    if (prepared === undefined || prepared.node === node.id) return false;
    const { isAlive, life, member } = this.node(prepared.node);
    const voters = node.membership?.members.voters ?? [];
    return (
      isAlive &&
      life === prepared.life &&
      voters.some((each) => each.node === member.node && each.incarnation === member.incarnation)
    );
  }

  override settled(_node: number, request: RequestId, settlement: Settlement, revisionBefore: number): void {
    this.outcomes.settled(request, settlement, revisionBefore);
  }

  override applied(_node: number, _entry: Entry, _tookEffect: boolean, _composite: Composite): void {
    this.outcomes.endStep();
  }

  // ── messages ──

  override messageSent(id: number, sender: Sender, _to: readonly number[], message: PeerMessage): void {
    const node = this.node(id);
    this.#listener?.messageSentBy(node, sender, message);
    if (message.kind === "prepare") {
      const ghostBallot = this.ballots.get(message.ballot);
      if (ghostBallot !== undefined) ghostBallot.isUsed = true;
    }
    if (message.kind === "accept") this.#addProposals(node, message);
    else if (message.kind === "heartbeat") this.#recordStartSlot(message.ballot, message.startSlot);
  }

  #recordStartSlot(ballot: number, startSlot: number): void {
    const ghostBallot = this.ballots.get(ballot);
    if (ghostBallot !== undefined && ghostBallot.startSlot === 0) ghostBallot.startSlot = startSlot;
  }

  #addProposals(node: GhostNode, { ballot, startSlot, entries }: Accept): void {
    this.#recordStartSlot(ballot, startSlot);
    const ghostBallot = this.ballots.get(ballot);
    if (ghostBallot === undefined) return;
    for (const entry of entries) {
      const value = this.values.valueOf(entry);
      const firstValue = ghostBallot.proposals.get(entry.slot) ?? null;
      if (firstValue === value) continue;
      this.#listener?.proposed(node, ghostBallot, entry, value, firstValue);
      if (firstValue === null) ghostBallot.proposals.set(entry.slot, value);
    }
  }

  override frameDelivered(_frame: number, _from: number, to: number, parts: readonly FramePart[]): void {
    for (const { sender, message } of parts) {
      if (message.kind === "prepare") {
        const { prepareReceivedAt } = this.node(to);
        this.#common.eventCount += 1;
        if (!prepareReceivedAt.has(message.ballot)) prepareReceivedAt.set(message.ballot, this.eventCount);
      } else if (message.kind === "promise" && nodeOf(message.ballot) === to) {
        this.ballots
          .get(message.ballot)
          ?.receivePromise(sender.node, sender.incarnation, message, (entry: Entry): Value =>
            this.values.valueOf(entry),
          );
      }
    }
  }
}

function isSame(one: DurableRecord, other: StoredRecord): boolean {
  if (one.kind !== other.kind) return false;
  if (one.kind === "accepted") {
    const entry = (other as { readonly entry: Entry }).entry;
    return one.entry.slot === entry.slot && one.entry.ballot === entry.ballot;
  }
  if (one.kind === "promised") return one.ballot === (other as { readonly ballot: number }).ballot;
  if (one.kind === "members") {
    return one.membership.slot === (other as { readonly membership: { readonly slot: number } }).membership.slot;
  }
  if (one.kind === "chosen") return one.slot === (other as { readonly slot: number }).slot;
  return true;
}
