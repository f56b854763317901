import type { FramePart, NodeHeartbeat, PeerMessage, SnapshotHead } from "@quorate/log";
import { type Composite, peekBatchLogTimeMs } from "@quorate/machine";
import {
  type Ballot,
  type DurableState,
  type DurableRecord,
  type Entry,
  type Member,
  showBallot,
  type Sender,
} from "@quorate/paxos";
import type { GhostNode } from "../ghost/ghost-node.ts";
import type { Value } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/** Tolerance for the rounding of times, in milliseconds. */
const ROUNDING_MS = 0.1;

/** The leader of the group and its log time, as a heartbeat reported them. */
interface LeaderReport {
  readonly leader: Pick<Member, "node" | "incarnation">;
  readonly ballot: Ballot;
  /**
   * The log time at which the leader sent the heartbeat. The checker computes it from the first
   * batch that the leader wrote in this ballot. `null` if the leader had not written this batch
   * yet.
   */
  readonly logTimeMs: number | null;
}

/**
 * Checks O3: a new leader continues from the log time that the last leader reported to it.
 *
 * A report counts only if the leader that sent it proposed the last batch that the new leader has
 * applied. The checker computes the log time of each report itself, from the leader's clock and the
 * first batch of its ballot.
 */
export class LogTimeChecker extends Checker {
  /** Log time minus the leader's clock, by ballot. */
  readonly #offsetsMs = new Map<Ballot, number>();
  readonly #reports = new WeakMap<PeerMessage, LeaderReport>();
  /** For each node, the report with the highest ballot among those that it has received. */
  readonly #heardReports = new Map<number, LeaderReport>();
  /**
   * Each node has a list of the groups that it leads, and numbers the changes of this list. A
   * heartbeat contains only the changes that its receiver has not confirmed yet. For each receiver
   * and sender, this map has the number of the last change that the receiver got without missing an
   * earlier one.
   */
  readonly #versions = new Map<string, { readonly life: number; readonly version: number }>();
  /** For each node, the newest report that it had received when it last became the leader. */
  readonly #heardAtOpening = new Map<number, LeaderReport>();
  /** For each node, the ballot that proposed the last batch that it applied. */
  readonly #lastOrigins = new Map<number, Ballot>();

  override messageSentBy({ id, openBallot }: GhostNode, { incarnation }: Sender, message: PeerMessage): void {
    if (message.kind !== "node-heartbeat" || openBallot === 0) return;
    const offsetMs = this.#offsetsMs.get(openBallot);
    const logTimeMs = offsetMs === undefined ? null : offsetMs + message.clockMs;
    this.#reports.set(message, { leader: { node: id, incarnation }, ballot: openBallot, logTimeMs });
  }

  override frameDelivered(_frame: number, from: number, to: number, parts: readonly FramePart[]): void {
    for (const { sender, message } of parts) {
      if (message.kind !== "node-heartbeat") continue;
      const hasNotices = this.#receiveNotices(`${to} ${from}`, sender, message);
      const report = this.#reports.get(message);
      if (report === undefined || !hasNotices) continue;
      const last = this.#heardReports.get(to);
      const isNewer =
        last === undefined ||
        report.ballot > last.ballot ||
        (report.ballot === last.ballot && (report.logTimeMs ?? 0) > (last.logTimeMs ?? 0));
      if (isNewer) this.#heardReports.set(to, report);
    }
  }

  /**
   * Records that a heartbeat arrived. Returns whether the receiver now has all changes of the list
   * of groups that the sender leads. If earlier heartbeats were lost, some changes may be missing.
   */
  #receiveNotices(link: string, { life }: Sender, { base, version }: NodeHeartbeat): boolean {
    const last = this.#versions.get(link);
    const before = last?.life === life ? last.version : 0;
    const after = base <= before && before < version ? version : before;
    this.#versions.set(link, { life, version: after });
    return after === version;
  }

  override replicaBegan(id: number, _self: Member, _life: number, _durable: DurableState, _composite: Composite): void {
    this.#heardReports.delete(id);
    this.#lastOrigins.delete(id);
  }

  override snapshotInstalled(id: number, _head: SnapshotHead, _composite: Composite): void {
    this.#lastOrigins.delete(id);
  }

  override processStarted(process: number): void {
    for (const link of this.#versions.keys()) if (link.startsWith(`${process} `)) this.#versions.delete(link);
  }

  override applied(id: number, { kind, origin }: Entry, tookEffect: boolean, _composite: Composite): void {
    if (kind === "batch" && tookEffect) this.#lastOrigins.set(id, origin);
  }

  override leaderOpened(node: GhostNode, ballot: Ballot): void {
    const { id, member } = node;
    const leaderReport = this.#heardReports.get(id);
    // A leader does not continue from the log time of a node that is no voter any more.
    if (leaderReport !== undefined && isVoter(node, leaderReport.leader)) this.#heardAtOpening.set(id, leaderReport);
    else this.#heardAtOpening.delete(id);
    this.#heardReports.set(id, { leader: member, ballot, logTimeMs: null });
  }

  /** Checks O3 when a leader gives its first batch a log time. */
  override recordProduced(node: GhostNode, record: DurableRecord, value: Value | null): void {
    if (record.kind !== "accepted" || value!.kind !== "batch") return;
    const { origin, ballot, bytes } = record.entry;
    if (origin !== ballot || node.openBallot !== ballot || this.#offsetsMs.has(ballot)) return;
    const stampMs = peekBatchLogTimeMs(bytes);
    this.#offsetsMs.set(ballot, stampMs - this.ghost.run.clockMs(node.id));
    const heardReport = this.#heardAtOpening.get(node.id);
    if (heardReport === undefined || heardReport.logTimeMs === null) return;
    if (heardReport.ballot !== this.#lastOrigins.get(node.id)) return;
    this.coverage.hit("log time continued by another leader");
    if (stampMs >= heardReport.logTimeMs - ROUNDING_MS) return;
    const told = `it had heard of log time ${heardReport.logTimeMs.toFixed(3)} in ballot ${showBallot(heardReport.ballot)}`;
    this.report(
      "O3",
      `node ${node.id} begins ballot ${showBallot(ballot)} at log time ${stampMs.toFixed(3)}, but ${told}`,
    );
  }
}

function isVoter({ membership }: GhostNode, { node, incarnation }: LeaderReport["leader"]): boolean {
  return membership?.members.voters.some((voter) => voter.node === node && voter.incarnation === incarnation) ?? false;
}
