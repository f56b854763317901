import type { QuorateError, RequestId } from "@quorate/base";
import type { Engine, Member, Members } from "@quorate/paxos";
import { noLeader, writesPaused, writesWait } from "../../errors.ts";
import { isLasting, reaches, type Shortage, type ShortageLevel } from "../../shortage.ts";
import type { PeerDirectory } from "../context/peer-directory.ts";
import { findNeededMember, isLiving, type LivenessContext, voterQuorumOf } from "./shortage-quorum.ts";

/** Delay between two attempts to hand over leadership. */
const HANDOVER_RETRY_MS = 1_000;
/**
 * After this many failed attempts in a row to hand over leadership, clients are told that writes
 * must wait for disk space, instead of being sent to another leader.
 */
const HANDOVER_ATTEMPTS_MAX = 3;
/**
 * A leader whose passing shortage has delayed writes for this long, although its peers had space, hands over after all.
 * Peers with ample space take over within the default timeout of a client. Those that are low on it would soon wait too.
 */
const PASSING_MS_MAX = { amplePeers: 4_000, lowPeers: 30_000 };
/** A shorter gap between two shortages may fall between two retries of a client. Beside ample peers, they count as one. */
const GAP_MS_MIN = 1_000;

const WORST_FIRST = ["overdrawn", "strained", "full", "low"] as const;

/** What `FullDiskPolicy` needs from its replica. */
export interface FullDiskContext extends LivenessContext {
  readonly group: number;
  readonly engine: Pick<Engine, "avoidLeading" | "transferTo">;
  readonly directory: PeerDirectory;
  diskShortage(): Shortage;
}

/**
 * Keeps a group writable while some of its nodes have no disk space. Nodes announce their shortages to each other.
 *
 * - A node whose shortage lasts hands over to a voter that has space, and campaigns only if no other node does.
 * - A leader whose shortage passes stays, and delays writes. Its peers write the same entries, so they are usually about
 *   to be short too, and the lead would go round.
 */
export class FullDiskPolicy {
  readonly #context: FullDiskContext;
  #avoidsLeading = false;
  #wasLeader = false;
  /** Since when only the shortage of this leader has delayed writes; Infinity if it does not. */
  #delaysSinceMs = Infinity;
  /** Since when the delay is interrupted, while `#delaysSinceMs` is kept for the next shortage; otherwise Infinity. */
  #gapSinceMs = Infinity;
  /** As of the last turn in which this leader delayed writes. */
  #peerSpace: keyof typeof PASSING_MS_MAX = "lowPeers";
  #lastAttemptMs = -Infinity;
  /** The voter that leadership is being handed over to; 0 if no voter can take it. */
  #successor = 0;
  #failedAttempts = 0;

  constructor(context: FullDiskContext) {
    this.#context = context;
  }

  /** Hands over leadership if this node's shortage lasts. Call in each turn, before the engine's output is taken. */
  turn(nowMs: number, isLeader: boolean, members: Members): void {
    const { engine, diskShortage } = this.#context;
    const own = diskShortage();
    const delays = own.isPassing && (isLeader || this.#avoidsLeading) && !this.lacksQuorum(members);
    this.#trackDelay(nowMs, delays, members);
    const avoidsLeading = isLasting(own) || nowMs >= this.#handoverMs;
    this.#wasLeader = isLeader;
    if (avoidsLeading !== this.#avoidsLeading) {
      this.#avoidsLeading = avoidsLeading;
      this.#lastAttemptMs = -Infinity;
      this.#successor = 0;
      this.#failedAttempts = 0;
      engine.avoidLeading(avoidsLeading);
    }
    if (!avoidsLeading || !isLeader || nowMs - this.#lastAttemptMs < HANDOVER_RETRY_MS) return;
    this.#lastAttemptMs = nowMs;
    // The last attempt has failed. So begin with the next voter, and try the same one last.
    const candidates = this.#findSuccessors(members);
    const next = candidates.indexOf(this.#successor) + 1;
    const ordered = [...candidates.slice(next), ...candidates.slice(0, next)];
    this.#successor = ordered.find((node) => engine.transferTo(node) === null) ?? 0;
    this.#failedAttempts = this.#successor === 0 && candidates.length > 0 ? this.#failedAttempts + 1 : 0;
  }

  #trackDelay(nowMs: number, delays: boolean, members: Members): void {
    if (nowMs >= this.#gapSinceMs + GAP_MS_MIN) this.#delaysSinceMs = Infinity;
    if (delays) {
      this.#delaysSinceMs = Math.min(this.#delaysSinceMs, nowMs);
      this.#peerSpace = this.#needs(members, this.#hasLevel("low")) ? "lowPeers" : "amplePeers";
    } else if (this.#peerSpace === "lowPeers") this.#delaysSinceMs = Infinity;
    const isInGap = !delays && this.#delaysSinceMs < Infinity;
    this.#gapSinceMs = isInGap ? Math.min(this.#gapSinceMs, nowMs) : Infinity;
  }

  /** When the present passing shortage makes this node hand over; Infinity if there is none. */
  get #handoverMs(): number {
    return this.#gapSinceMs === Infinity ? this.#delaysSinceMs + PASSING_MS_MAX[this.#peerSpace] : Infinity;
  }

  /** When the next attempt to hand over leadership is due; Infinity if none is needed. */
  get dueMs(): number {
    if (!this.#wasLeader) return Infinity;
    return this.#avoidsLeading ? this.#lastAttemptMs + HANDOVER_RETRY_MS : this.#handoverMs;
  }

  /**
   * The level by which this node admits commands if it leads: the worst of a voter that the group needs. Its own level
   * counts only up to `full`, because sessions need their renewals while the others can store them.
   */
  findLevel(members: Members): ShortageLevel {
    const { directory, diskShortage } = this.#context;
    const own = diskShortage();
    if (own.level === "none" && !directory.hasLowDisk) return "none";
    const holds = (level: ShortageLevel): boolean =>
      ((level === "low" || level === "full") && reaches(own, level)) || this.#needs(members, this.#hasLevel(level));
    return WORST_FIRST.find(holds) ?? "none";
  }

  /** Whether too few voters have space, so that no leader can accept writes. */
  lacksQuorum(members: Members): boolean {
    return this.#isAnyFull && this.#needs(members, this.#hasLevel("full"));
  }

  isOverdrawn(members: Members): boolean {
    return this.#isAnyFull && this.#needs(members, this.#hasLevel("overdrawn"));
  }

  /** Why a leader cannot accept this write now; `null` if it can. The code is `DISK_FULL` only if waiting would not help. */
  findRefusal(members: Members, request: RequestId): QuorateError | null {
    const { group, diskShortage } = this.#context;
    if (this.lacksQuorum(members)) {
      const lasts = this.#needs(members, (member) => isLasting(this.#shortageOf(member)));
      return lasts ? writesPaused(group, request) : writesWait(group, request);
    }
    const own = diskShortage();
    if (!reaches(own, "full")) return null;
    if (own.isPassing) return writesWait(group, request);
    // Another voter has space. Refer the client to it, unless several attempts to hand over have failed.
    if (this.#failedAttempts >= HANDOVER_ATTEMPTS_MAX || this.#findSuccessors(members).length === 0)
      return writesPaused(group, request);
    return noLeader(group, this.#successor, "not-applied", request);
  }

  /** Whether another living member has an overdrawn disk, even if the group can do without it. */
  hasOverdrawnPeer({ voters, nonVoters }: Members): boolean {
    const context = this.#context;
    const isOverdrawnPeer = (member: Member): boolean =>
      member.node !== context.node && reaches(this.#shortageOf(member), "overdrawn") && isLiving(context, member);
    return context.directory.hasFullDisk && [...voters, ...nonVoters].some(isOverdrawnPeer);
  }

  /** Whether this node and a quorum can still store commands that add no data. */
  hasLogSpace(members: Members): boolean {
    const { logExhausted } = this.#context.directory.ownAnnouncement;
    return logExhausted !== true && !this.#needs(members, this.#isExhausted);
  }

  get #isAnyFull(): boolean {
    return this.#context.directory.hasFullDisk || reaches(this.#context.diskShortage(), "full");
  }

  /** While no leader could accept growth, a voter qualifies only if it could store deletes, and this node never will. */
  #findSuccessors(members: Members): readonly number[] {
    const context = this.#context;
    const onlyDeletes = this.lacksQuorum(members) && context.directory.isOwnDiskStuck;
    const isShort = onlyDeletes ? this.#isExhausted : this.#hasLevel("full");
    if (this.#needs(members, isShort)) return [];
    return members.voters.filter((voter) => !isShort(voter) && isLiving(context, voter)).map(({ node }) => node);
  }

  #needs(members: Members, isShort: (member: Member) => boolean): boolean {
    return findNeededMember(this.#context, voterQuorumOf(members), isShort) !== 0;
  }

  #hasLevel(least: ShortageLevel): (member: Member) => boolean {
    return (member) => reaches(this.#shortageOf(member), least);
  }

  readonly #isExhausted = ({ node, incarnation }: Member): boolean =>
    this.#context.directory.announcementOf(node, incarnation)?.logExhausted === true;

  /** This node knows its own shortage a turn before it announces it. */
  #shortageOf({ node, incarnation }: Member): Shortage | undefined {
    const context = this.#context;
    return node === context.node ? context.diskShortage() : context.directory.announcementOf(node, incarnation)?.disk;
  }
}
