import { type Clock, untilBeatMs } from "@quorate/base";
import type { Disk, Host, HostStatus, Replica, ReplicaObserver, SnapshotHead, Transport } from "@quorate/log";
import type { PeerTransport } from "@quorate/net";
import { type Entry, type Members, nodeOf, type Output } from "@quorate/paxos";
import { LeaderChanges } from "./leader-changes.ts";
import type { NodeEvent } from "./node-event.ts";
import { ObservedDisk } from "./observed-disk.ts";
import { ObservedTransport, type TransportObserver } from "./observed-transport.ts";
import { RequestMetrics } from "./served-replica.ts";
import { WriteStages } from "./write-stages.ts";

/**
 * Milliseconds between two checks of the parts that do not report their changes themselves, such as
 * the disk and the peers.
 */
const POLL_MS = 1_000;

/** A write to the log that takes at least this many milliseconds is reported as slow. */
const SLOW_WRITE_MS = 1_000;

/**
 * Minimum time in milliseconds between two reports of the same kind of refusal, or of a slow disk.
 */
const REPORT_INTERVAL_MS = 10_000;

/** An event warns of a certificate that expires within this many milliseconds. */
const CERTIFICATE_WARNING_MS = 14 * 86_400_000;
/** Milliseconds between two warnings about the certificate. */
const CERTIFICATE_REPORT_INTERVAL_MS = 86_400_000;

/**
 * Error codes of refusals that cause no event, because they are part of normal work: a client finds
 * the leader by asking the nodes in turn, and follows keys that have moved. `REFUSED` is the answer of a
 * state machine, or the abort of a transaction.
 */
const ORDINARY_REFUSALS: ReadonlySet<string> = new Set(["NO_LEADER", "NOT_FORMED", "REFUSED", "WRONG_GROUP"]);

/** The parts of a node that an {@link Observation} checks once a second. */
export interface PolledNode {
  readonly clock: Clock;
  readonly host: Host;
  /** `null` while the node starts, and once it stops. */
  readonly replica: () => Replica | null;
  readonly transport: PeerTransport;
  /** Counters of the node's port, links and client connections. */
  readonly counters: () => Readonly<Record<string, number>>;
  /** When the certificate of the node expires, in milliseconds since 1970; `null` without TLS. */
  readonly certificateEndsMs: () => number | null;
}

/**
 * Observes what happens on a node, emits events about it, and counts it for metrics. It wraps the
 * disk and the transport and observes the replica, so these parts need no code for events and
 * metrics.
 */
export class Observation implements ReplicaObserver, TransportObserver {
  readonly keptEntryBytesMax = 0;
  readonly stages: WriteStages = new WriteStages();
  readonly requests: RequestMetrics = new RequestMetrics();
  readonly leaders: LeaderChanges;
  readonly disk: ObservedDisk;
  /** Number of events by kind. */
  readonly eventCounts: Map<NodeEvent["kind"], number> = new Map();
  /** Number of elections that this node started. */
  elections = 0;
  /** The slot up to which each peer has applied the log, according to its last report. */
  readonly peersApplied: Map<number, number> = new Map();
  readonly #node: number;
  readonly #onEvent: (event: NodeEvent) => void;
  #cancelPoll: () => void = () => undefined;
  #membersSlot = -1;
  /** The versions of the state machines at the last poll; `null` before the first one. */
  #versions: ReadonlyMap<string, number> | null = null;
  #checkpointBeganMs = 0;
  /** `null` until the node has started. */
  #endpoint: string | null = null;
  #isReportedOutside = false;
  #isDiskFull = false;
  #reportedFaultCount = 0;
  /** The differences between the settings of this node and of others at the last poll, in words. */
  #differences: ReadonlySet<string> = new Set();
  readonly #openPeers = new Set<number>();
  readonly #unresolvedPeers = new Set<number>();
  /**
   * For each kind of refusal: how many there had been at the last report, and when that report was.
   */
  readonly #reportedRefusals = new Map<string, { readonly count: number; readonly atMs: number }>();
  #slowDiskReportedMs = -Infinity;
  #certificateReportedMs = -Infinity;

  constructor(node: number, disk: Disk, onEvent: (event: NodeEvent) => void) {
    this.#node = node;
    this.#onEvent = onEvent;
    this.disk = new ObservedDisk(disk);
    this.leaders = new LeaderChanges(node, (event) => this.emit(event));
  }

  emit(event: NodeEvent): void {
    this.eventCounts.set(event.kind, (this.eventCounts.get(event.kind) ?? 0) + 1);
    this.#onEvent(event);
  }

  observeTransport(transport: Transport): Transport {
    return new ObservedTransport(transport, this);
  }

  /** Reports problems that an operator must fix. Called once, when the node has started. */
  reportStartProblems(host: Host, replica: Replica, endpoint: string): void {
    const { damage } = replica.state();
    this.#reportNewFaults(host.status().faults);
    if (damage.abstains) this.emit({ kind: "vote-lost" });
    this.#endpoint = endpoint;
    this.#checkMembership(replica);
  }

  #checkMembership(replica: Replica | null): void {
    if (replica === null || this.#endpoint === null) return;
    const isOutside = replica.state().role === "removed";
    if (isOutside && !this.#isReportedOutside) this.emit({ kind: "not-a-member", endpoint: this.#endpoint });
    this.#isReportedOutside = isOutside;
  }

  /** Polls the node once a second, until `stop` is called. */
  start(node: PolledNode): void {
    this.#cancelPoll = node.clock.after(untilBeatMs(node.clock.nowMs(), POLL_MS), () => {
      // First, because the listener of an event may call `stop`.
      this.start(node);
      this.#check(node);
    });
  }

  stop(): void {
    this.#cancelPoll();
  }

  #check({ host, replica, transport, counters, certificateEndsMs }: PolledNode): void {
    const { diskFull, state, differences, faults, longestPauseMs = 0 } = host.status();
    this.#reportNewFaults(faults);
    if (diskFull !== this.#isDiskFull) this.emit({ kind: diskFull ? "disk-full" : "disk-has-space" });
    this.#isDiskFull = diskFull;
    for (const what of differences) if (!this.#differences.has(what)) this.emit({ kind: "nodes-differ", what });
    this.#differences = new Set(differences);
    if (state === "formed") this.leaders.reportIfMissing();
    const nowMs = performance.now();
    const slowestMs = this.disk.takeSlowestMs();
    // A busy event loop sees the end of a write late, and that of its sync too.
    const diskMs = slowestMs - 2 * longestPauseMs;
    if (diskMs >= SLOW_WRITE_MS && nowMs - this.#slowDiskReportedMs >= REPORT_INTERVAL_MS) {
      this.#slowDiskReportedMs = nowMs;
      this.emit({ kind: "disk-slow", ms: Math.round(slowestMs) });
    }
    if (nowMs - this.#certificateReportedMs >= CERTIFICATE_REPORT_INTERVAL_MS)
      this.#checkCertificate(certificateEndsMs(), nowMs);
    this.#checkPeers(transport);
    this.#checkVersions(replica());
    this.#checkMembership(replica());
    for (const [code, count] of this.requests.refused)
      if (!ORDINARY_REFUSALS.has(code)) this.#reportRefusals(code, count, nowMs);
    for (const [name, count] of Object.entries(counters()))
      if (name.startsWith("refused-")) this.#reportRefusals(name, count, nowMs);
  }

  #reportNewFaults(faults: HostStatus["faults"]): void {
    const first = faults[this.#reportedFaultCount];
    if (first === undefined) return;
    const places = faults.length - this.#reportedFaultCount;
    this.#reportedFaultCount = faults.length;
    this.emit({ kind: "damage-found", places, first: `${first.file} at offset ${first.offset}: ${first.why}` });
  }

  #checkCertificate(endsMs: number | null, nowMs: number): void {
    if (endsMs === null || endsMs - Date.now() > CERTIFICATE_WARNING_MS) return;
    this.#certificateReportedMs = nowMs;
    this.emit({ kind: "certificate-expires", at: new Date(endsMs).toISOString() });
  }

  #checkPeers(transport: PeerTransport): void {
    for (const { node: peer, endpoint, state, why, isUnresolved = false } of transport.status()) {
      if (isUnresolved && !this.#unresolvedPeers.has(peer)) this.emit({ kind: "peer-unresolved", peer, endpoint, why });
      if (isUnresolved) this.#unresolvedPeers.add(peer);
      else this.#unresolvedPeers.delete(peer);
      const isOpen = state === "open";
      if (isOpen === this.#openPeers.has(peer)) continue;
      if (isOpen) this.#openPeers.add(peer);
      else this.#openPeers.delete(peer);
      this.emit(isOpen ? { kind: "peer-connected", peer, endpoint } : { kind: "peer-lost", peer, endpoint, why });
    }
  }

  #checkVersions(replica: Replica | null): void {
    if (replica === null) return;
    const { versions } = replica.state();
    for (const [machine, version] of versions) {
      if (this.#versions !== null && this.#versions.get(machine) !== version)
        this.emit({ kind: "version-activated", machine, version });
    }
    this.#versions = new Map(versions);
  }

  #reportRefusals(reason: string, total: number, nowMs: number): void {
    const { count, atMs } = this.#reportedRefusals.get(reason) ?? { count: 0, atMs: -Infinity };
    if (total === count || nowMs - atMs < REPORT_INTERVAL_MS) return;
    this.#reportedRefusals.set(reason, { count: total, atMs: nowMs });
    this.emit({ kind: "refused", reason, count: total - count });
  }

  // ── what the replica reports ──

  began(): void {}

  output(output: Output): void {
    this.stages.recordOutput(output);
    this.leaders.recordOutput(output);
    const { membership, events } = output;
    for (const event of events)
      if (event.kind === "ballot-raised" && nodeOf(event.ballot) === this.#node) this.elections += 1;
    if (membership.slot === this.#membersSlot) return;
    // The first output only reports the members that were in force at the start, so it is no
    // change.
    if (this.#membersSlot >= 0) this.#membersChanged(membership.members);
    this.#membersSlot = membership.slot;
  }

  #membersChanged({ voters, nonVoters }: Members): void {
    const nodes = (members: Members["voters"]): readonly number[] => members.map(({ node }) => node);
    // A node can be added and removed between two polls.
    if (nodes([...voters, ...nonVoters]).includes(this.#node)) this.#isReportedOutside = false;
    this.emit({ kind: "members-changed", voters: nodes(voters), nonVoters: nodes(nonVoters) });
  }

  readsAsked(): void {}

  readsAnswered(): void {}

  applied({ slot }: Entry): void {
    this.stages.applied(slot);
  }

  checkpointing(): void {
    this.#checkpointBeganMs = performance.now();
  }

  checkpointed({ slot }: SnapshotHead): void {
    this.emit({ kind: "checkpoint", slot, ms: Math.round(performance.now() - this.#checkpointBeganMs) });
  }

  installed({ slot }: SnapshotHead): void {
    this.emit({ kind: "snapshot-received", slot });
  }

  // ── what the transport reports ──

  snapshotSent(peer: number, slot: number, bytes: number): void {
    this.emit({ kind: "snapshot-sent", peer, slot, bytes });
  }

  resigned(node: number, successor: number): void {
    this.leaders.recordEnd(node, successor === 0 ? "it resigned" : `it handed over to node ${successor}`);
  }

  processEnded(node: number): void {
    this.leaders.recordEnd(node, "its process ended");
  }

  peerApplied(node: number, slot: number): void {
    this.peersApplied.set(node, slot);
  }
}
