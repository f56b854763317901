import type { QuorateError, RequestId } from "@quorate/base";
import { type Engine, type Member, type Members, quorumOf } from "@quorate/paxos";
import { noLeader, writesPaused, writesWait } from "../../errors.ts";
import type { Announcement } from "../../transport/transport.ts";
import type { HeardNodes } from "../context/heard-nodes.ts";
import type { PeerDirectory } from "../context/peer-directory.ts";

/** Delay between two attempts to hand over leadership. */
const HANDOVER_RETRY_MS = 1_000;
/**
 * After this many failed attempts in a row to hand over leadership, clients are told that writes
 * must wait for disk space, instead of being sent to another leader.
 */
const HANDOVER_ATTEMPTS_MAX = 3;

/** What `FullDiskPolicy` needs from its replica. */
export interface FullDiskContext {
  readonly group: number;
  readonly node: number;
  readonly engine: Pick<Engine, "avoidLeading" | "transferTo">;
  readonly directory: PeerDirectory;
  readonly heardNodes: Pick<HeardNodes, "all">;
  isDiskFull(): boolean;
}

/** How an announcement shows that a node is in this `SpaceState` or a later one. `full` leaves out those that pass. */
const SHOWS = {
  low: ({ diskLow }) => diskLow === true,
  regaining: ({ diskFull }) => diskFull,
  full: ({ diskFull, regainsSpace }) => diskFull && regainsSpace !== true,
  strained: ({ diskFull, regainsLog, diskStrained }) => diskFull && (diskStrained === true || regainsLog !== true),
  backlogged: ({ diskFull, regainsLog }) => diskFull && regainsLog !== true,
  exhausted: ({ logExhausted }) => logExhausted === true,
} satisfies Record<string, (announcement: Announcement) => boolean>;

type Shortage = keyof typeof SHOWS;

/**
 * Keeps a group writable while some of its nodes have no disk space. A leader with a full disk
 * hands over to a voter that has space. A node with a full disk tries to become leader only if no
 * other node does. Nodes announce to each other whether their disk is full.
 */
export class FullDiskPolicy {
  readonly #context: FullDiskContext;
  #wasFull = false;
  #wasLeader = false;
  #lastAttemptMs = -Infinity;
  /** The voter that leadership is being handed over to; 0 if no voter can take it. */
  #successor = 0;
  #failedAttempts = 0;

  constructor(context: FullDiskContext) {
    this.#context = context;
  }

  /**
   * Hands over leadership if this node leads and its disk is full. Call in each turn, before the
   * engine's output is taken.
   */
  turn(nowMs: number, isLeader: boolean, members: Members): void {
    const { engine, isDiskFull } = this.#context;
    const isFull = isDiskFull();
    this.#wasLeader = isLeader;
    if (isFull !== this.#wasFull) {
      this.#wasFull = isFull;
      this.#lastAttemptMs = -Infinity;
      this.#successor = 0;
      this.#failedAttempts = 0;
      engine.avoidLeading(isFull);
    }
    if (!isFull || !isLeader || nowMs - this.#lastAttemptMs < HANDOVER_RETRY_MS) return;
    this.#lastAttemptMs = nowMs;
    // The last attempt has failed. So begin with the next voter, and try the same one last.
    const candidates = this.#findSuccessors(members);
    const next = candidates.indexOf(this.#successor) + 1;
    const ordered = [...candidates.slice(next), ...candidates.slice(0, next)];
    this.#successor = ordered.find((node) => engine.transferTo(node) === null) ?? 0;
    this.#failedAttempts = this.#successor === 0 && candidates.length > 0 ? this.#failedAttempts + 1 : 0;
  }

  /** When the next attempt to hand over leadership is due; Infinity if none is needed. */
  get dueMs(): number {
    return this.#wasFull && this.#wasLeader ? this.#lastAttemptMs + HANDOVER_RETRY_MS : Infinity;
  }

  /** Whether too few voters have space, so that no leader can accept writes. */
  lacksQuorum(members: Members): boolean {
    const { directory, isDiskFull } = this.#context;
    return (isDiskFull() || directory.hasFullDisk) && this.#needsVoterWith("regaining", members);
  }

  /** Why a leader cannot accept this write now; `null` if it can. The code is `DISK_FULL` only if waiting would not help. */
  findRefusal(members: Members, request: RequestId): QuorateError | null {
    const { group, directory, isDiskFull } = this.#context;
    if (this.lacksQuorum(members))
      return this.#needsVoterWith("full", members) ? writesPaused(group, request) : writesWait(group, request);
    if (!isDiskFull()) return null;
    // Another voter has space. Refer the client to it, unless several attempts to hand over have
    // failed.
    if (this.#failedAttempts >= HANDOVER_ATTEMPTS_MAX || this.#findSuccessors(members).length === 0)
      return SHOWS.full(directory.ownAnnouncement) ? writesPaused(group, request) : writesWait(group, request);
    return noLeader(group, this.#successor, "not-applied", request);
  }

  isSpaceLow(members: Members): boolean {
    return this.#context.directory.hasLowDisk && this.#needsVoterWith("low", members);
  }

  isStrained(members: Members): boolean {
    return this.#context.directory.hasFullDisk && this.#needsVoterWith("strained", members);
  }

  isOverdrawn(members: Members): boolean {
    return this.#context.directory.hasFullDisk && this.#needsVoterWith("backlogged", members);
  }

  /** Whether another living member has an overdrawn disk, even if the group can do without it. */
  hasOverdrawnPeer({ voters, nonVoters }: Members): boolean {
    const { directory, node } = this.#context;
    const isOverdrawnPeer = (member: Member): boolean =>
      member.node !== node && this.#has("backlogged", member) && !this.#isDown(member);
    return directory.hasFullDisk && [...voters, ...nonVoters].some(isOverdrawnPeer);
  }

  /** Whether this node and a quorum can still store commands that add no data. */
  hasLogSpace(members: Members): boolean {
    const { logExhausted } = this.#context.directory.ownAnnouncement;
    return logExhausted !== true && !this.#needsVoterWith("exhausted", members);
  }

  /** Whether a living voter has `shortage`, and the other living voters are no quorum. */
  #needsVoterWith(shortage: Shortage, members: Members): boolean {
    const quorum = quorumOf(members);
    const living = quorum.voters.filter((voter) => !this.#isDown(voter));
    const others = living.filter((voter) => !this.#has(shortage, voter));
    const bits = others.reduce((all, { node, incarnation }) => all | quorum.bit(node, incarnation), 0);
    return others.length < living.length && !quorum.isAcceptQuorum(bits);
  }

  /** While no leader could accept growth, a voter qualifies only if it could store deletes, and this node never will. */
  #findSuccessors(members: Members): readonly number[] {
    const shortage = this.lacksQuorum(members) && this.#context.directory.isOwnDiskStuck ? "exhausted" : "regaining";
    if (this.#needsVoterWith(shortage, members)) return [];
    return members.voters
      .filter((voter) => !this.#has(shortage, voter) && !this.#isDown(voter))
      .map(({ node }) => node);
  }

  #has(shortage: Shortage, { node, incarnation }: Member): boolean {
    const { node: self, directory, isDiskFull } = this.#context;
    if (node === self && shortage === "regaining") return isDiskFull();
    const announced = directory.announcementOf(node, incarnation);
    return announced !== null && SHOWS[shortage](announced);
  }

  #isDown({ node, incarnation }: Member): boolean {
    for (const { from, isAlive } of this.#context.heardNodes.all())
      if (isAlive && from.node === node && from.incarnation === incarnation) return false;
    return node !== this.#context.node;
  }
}
