import type { FramePart, PeerMessage } from "@quorate/log";
import {
  type Heartbeat,
  type HeartbeatAnswer,
  type Output,
  type Resign,
  showBallot,
  type Sender,
} from "@quorate/paxos";
import { diskKeyOf } from "../../world/facts/disk-key.ts";
import type { GhostNode } from "../ghost/ghost-node.ts";
import { Checker } from "./checker.ts";

/** Clock differences below this number of milliseconds are rounding errors. */
const ROUNDING_MS = 0.01;

interface Lease {
  readonly ballot: number;
  /** End of the lease, on the clock of its node. */
  readonly untilMs: number;
  /**
   * How often the node's machine had slept when the node reported this lease. If it has slept
   * since, H1 ignores the lease. The node's clock stood still during the sleep, so it does not show
   * whether the lease has expired. The node gives up the lease once it notices the sleep.
   */
  readonly sleepCount: number;
}

/**
 * The latest lease that a node granted to a leader while it used a certain disk.
 *
 * The checker stores one grant for each disk. If a disk is replaced, the leader may still rely on
 * the grant of the old disk, because that disk never votes again. So a grant of the new disk must
 * not overwrite it.
 */
interface Grant {
  readonly node: number;
  readonly ballot: number;
  /** End of the grant, on the clock of its node. The clock continues when the process restarts. */
  readonly untilMs: number;
}

/**
 * Number of ballots for which the checker keeps the arrival times of heartbeats at each node. It
 * keeps the highest ballots.
 *
 * The highest ballot alone is not enough. It may belong to a node that runs on an old copy of its
 * disk. The other nodes ignore the heartbeats of this node. They still grant leases to the real
 * leader, whose ballot is lower.
 */
const BALLOTS_KEPT = 4;

/**
 * Checks leader leases. At most one node has a lease at any time (H1). A node that granted a lease
 * supports no higher ballot until the grant ends (H4). A lease ends before the grants that it
 * relies on (H5).
 */
export class LeaseChecker extends Checker {
  readonly #leases = new Map<number, Lease>();
  /** By disk, as returned by `diskKeyOf`. */
  readonly #grants = new Map<string, Grant>();
  /** By `DISK BALLOT`: the end of the grants whose answers have reached the leader. It cannot know later ones. */
  readonly #deliveredUntilMs = new Map<string, number>();
  /**
   * When each heartbeat round first reached a node, on the node's clock, by node, ballot and round.
   */
  readonly #heartbeatArrivalsMs = new Map<number, Map<number, number[]>>();
  /**
   * Grants that have ended early, each as `NODE BALLOT`: the node knows that the leader of this
   * ballot has resigned.
   */
  readonly #releasedGrants = new Set<string>();
  /**
   * For each ballot: how often the machine of its leader had slept when the leader first had a
   * lease. If the machine sleeps again, H5 is no longer checked in this ballot.
   */
  readonly #sleepsAtFirstLease = new Map<number, number>();

  /** Old leases still bind the voters of a new timeline (standby rule 9). */
  override continueFrom(earlier: this): void {
    for (const [disk, grant] of earlier.#grants) this.#grants.set(disk, grant);
  }

  override processStarted(process: number): void {
    this.#leases.delete(process);
  }

  override replicaRecovered({ id, member }: GhostNode): void {
    const untilMs = this.#grants.get(diskKeyOf(id, member.incarnation))?.untilMs ?? -Infinity;
    if (untilMs > this.ghost.run.clockMs(id)) this.coverage.hit("restart within a granted lease");
  }

  override processDied(process: number): void {
    this.#leases.delete(process);
  }

  override powerLost(node: number): void {
    this.#leases.delete(node);
  }

  // ── lease grants, which are answers to heartbeats ──

  override frameDelivered(_frame: number, _from: number, to: number, parts: readonly FramePart[]): void {
    for (const { sender, message } of parts) {
      if (message.kind === "heartbeat") this.#recordHeartbeat(to, message);
      else if (message.kind === "heartbeat-answer") this.#recordDeliveredGrant(sender, message);
      else if (message.kind === "resign") this.#releaseGrant(to, message);
    }
  }

  #recordHeartbeat(id: number, { ballot, round }: Heartbeat): void {
    let ballots = this.#heartbeatArrivalsMs.get(id);
    if (ballots === undefined) this.#heartbeatArrivalsMs.set(id, (ballots = new Map()));
    let arrivalsMs = ballots.get(ballot);
    if (arrivalsMs === undefined) {
      ballots.set(ballot, (arrivalsMs = []));
      if (ballots.size > BALLOTS_KEPT) ballots.delete(Math.min(...ballots.keys()));
    }
    arrivalsMs[round] ??= this.ghost.run.clockMs(id);
  }

  #releaseGrant(id: number, { ballot }: Resign): void {
    this.#releasedGrants.add(`${id} ${ballot}`);
    for (const [disk, grant] of this.#grants)
      if (grant.node === id && grant.ballot === ballot) this.#grants.delete(disk);
  }

  override messageSentBy(node: GhostNode, sender: Sender, message: PeerMessage): void {
    switch (message.kind) {
      case "prepare":
      case "promise":
      case "accepted":
        return this.#checkNoEarlierGrant(node, message.kind, message.ballot);
      case "heartbeat-answer":
        this.#checkNoEarlierGrant(node, message.kind, message.ballot);
        return this.#recordGrant(sender, message);
      default:
        return;
    }
  }

  #recordGrant({ node, incarnation }: Sender, answer: HeartbeatAnswer): void {
    const untilMs = this.#grantedUntilMs(node, answer);
    if (untilMs === null) return;
    const { ballot } = answer;
    const disk = diskKeyOf(node, incarnation);
    const previous = this.#grants.get(disk);
    const previousUntilMs = previous?.ballot === ballot ? previous.untilMs : -Infinity;
    this.#grants.set(disk, { node, ballot, untilMs: Math.max(previousUntilMs, untilMs) });
  }

  #recordDeliveredGrant({ node, incarnation }: Sender, answer: HeartbeatAnswer): void {
    const untilMs = this.#grantedUntilMs(node, answer);
    if (untilMs === null) return;
    const key = `${diskKeyOf(node, incarnation)} ${answer.ballot}`;
    this.#deliveredUntilMs.set(key, Math.max(this.#deliveredUntilMs.get(key) ?? -Infinity, untilMs));
  }

  /** Returns when the grant in an answer ends, on the clock of its node; null if it grants nothing. */
  #grantedUntilMs(node: number, { ballot, round, grantedMs }: HeartbeatAnswer): number | null {
    if (grantedMs === 0 || this.#releasedGrants.has(`${node} ${ballot}`)) return null;
    const fromMs = this.#heartbeatArrivalsMs.get(node)?.get(ballot)?.[round];
    return fromMs === undefined ? null : fromMs + grantedMs;
  }

  /** Checks H4: while a grant lasts, the node sends no message that supports a higher ballot. */
  #checkNoEarlierGrant(node: GhostNode, kind: string, ballot: number): void {
    const disk = diskKeyOf(node.id, node.member.incarnation);
    const grant = this.#grants.get(disk);
    if (grant === undefined || ballot <= grant.ballot) return;
    const leftMs = grant.untilMs - this.ghost.run.clockMs(node.id);
    if (leftMs <= ROUNDING_MS) {
      this.#grants.delete(disk);
      return;
    }
    if (this.#hasChosenAbove(grant.ballot, ballot)) return;
    const granted = `its grant to ballot ${showBallot(grant.ballot)} lasts another ${leftMs.toFixed(3)} ms`;
    this.report("H4", `node ${node.id} sends "${kind}" for ballot ${showBallot(ballot)}, but ${granted}`);
  }

  /**
   * Whether an entry was chosen in a ballot above `granted`, up to `ballot`. If so, the leader of
   * `granted` has no lease and can get none, so H4 ignores grants to it.
   *
   * The leader has no lease, because a quorum promised the higher ballot before the entry was
   * chosen. Each node of this quorum first waited until its own grant had ended.
   *
   * Another node may learn the chosen entry and restart while its grant still lasts. After the
   * restart, it assumes that it granted the lease to the highest ballot on its disk. So it follows
   * the new leader immediately.
   */
  #hasChosenAbove(granted: number, ballot: number): boolean {
    for (const [otherBallot, { hasChosen }] of this.ghost.ballots)
      if (otherBallot > granted && otherBallot <= ballot && hasChosen) return true;
    return false;
  }

  // ── leases that leaders rely on ──

  override outputProduced(node: GhostNode, output: Output, clockMs: number): void {
    const { leaseUntilMs, openBallot } = output;
    if (leaseUntilMs <= clockMs) {
      if (this.#leases.size > 0) this.#leases.delete(node.id);
      return;
    }
    if (this.#leases.get(node.id)?.untilMs === leaseUntilMs) return;
    this.#checkNoOtherLease(node, leaseUntilMs - clockMs, openBallot);
    this.#checkLeaseWithinGrants(node, output);
    this.#leases.set(node.id, {
      ballot: openBallot,
      untilMs: leaseUntilMs,
      sleepCount: this.ghost.run.sleepCount(node.id),
    });
  }

  /**
   * Checks that no other node believes that it holds a lease (H1). Each node's belief depends on
   * its own clock.
   */
  #checkNoOtherLease(node: GhostNode, forMs: number, openBallot: number): void {
    const { run } = this.ghost;
    for (const [other, lease] of this.#leases) {
      if (other === node.id || run.sleepCount(other) !== lease.sleepCount) continue;
      const leftMs = lease.untilMs - run.clockMs(other);
      // If a granting node violated the drift bound, both leases may be legitimate.
      if (leftMs <= 0 || !this.ghost.areAllWithinDrift()) continue;
      const one = `node ${node.id} believes that it holds the lease in ballot ${showBallot(openBallot)} for another ${forMs.toFixed(3)} ms`;
      this.report(
        "H1",
        `${one}, but node ${other} also believes this in ballot ${showBallot(lease.ballot)} for ${leftMs.toFixed(3)} ms, each by its own clock`,
      );
    }
  }

  /**
   * Checks that a lease ends before the grants of a quorum do (H5). The leader itself counts as one
   * of the nodes that granted the lease.
   */
  #checkLeaseWithinGrants({ id, member }: GhostNode, { leaseUntilMs, openBallot, membership }: Output): void {
    const { run, log } = this.ghost;
    if (!this.#sleepsAtFirstLease.has(openBallot)) this.#sleepsAtFirstLease.set(openBallot, run.sleepCount(id));
    if (run.sleepCount(id) !== this.#sleepsAtFirstLease.get(openBallot) || !run.hasAlwaysKeptDriftBound(id)) return;
    const leftMs = (node: number, untilMs: number): number => (untilMs - run.clockMs(node)) / run.clockRate(node);
    const leaseLeftMs = leftMs(id, leaseUntilMs);
    const { quorum } = log.membershipAt(membership.slot + 1);
    let bits = quorum.bit(id, member.incarnation);
    const grants: string[] = [];
    for (const { node, incarnation } of quorum.voters) {
      if (node === id) continue;
      const disk = diskKeyOf(node, incarnation);
      const grant = this.#grants.get(disk);
      const knownUntilMs = this.#deliveredUntilMs.get(`${disk} ${openBallot}`) ?? Infinity;
      const matches = grant !== undefined && grant.ballot === openBallot;
      const grantMs = matches ? leftMs(node, Math.min(grant.untilMs, knownUntilMs)) : -Infinity;
      if (!run.hasAlwaysKeptDriftBound(node) || grantMs >= leaseLeftMs - ROUNDING_MS)
        bits |= quorum.bit(node, incarnation);
      grants.push(matches ? `the grant of node ${node} lasts ${grantMs.toFixed(3)} ms` : `node ${node} granted none`);
    }
    if (quorum.isAcceptQuorum(bits)) return;
    const one = `node ${id} believes that it holds the lease in ballot ${showBallot(openBallot)} for another ${leaseLeftMs.toFixed(3)} ms`;
    this.report("H5", `${one} of true time, but no quorum granted it for so long: ${grants.join(", ")}`);
  }

  /** Whether any node believes that it holds a lease, by its own clock. */
  isLeased(): boolean {
    for (const [node, { untilMs }] of this.#leases) if (untilMs > this.ghost.run.clockMs(node)) return true;
    return false;
  }
}
