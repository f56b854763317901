import type { QuorateError, RequestId } from "@quorate/base";
import { type Engine, type Member, type Members, quorumOf } from "@quorate/paxos";
import { noLeader, writesPaused } from "../../errors.ts";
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
  isDiskFull(): boolean;
}

/**
 * Keeps a group writable while some of its nodes have no disk space. A leader with a full disk
 * hands over to a voter that has space. A node with a full disk tries to become leader only if no
 * other node does. Nodes announce to each other whether their disk is full.
 *
 * Disks of the same size fill at about the same time, and a checkpoint often frees a few segments. So
 * a leader at first stays, instead of handing over to a quorum that is about to be full too.
 */
export class FullDiskPolicy {
  readonly #context: FullDiskContext;
  #wasFull = false;
  #wasLeader = false;
  #lastAttemptMs = -Infinity;
  /** The voter that leadership is being handed over to; 0 if no voter can take it. */
  #successor = 0;
  #failedAttempts = 0;
  /** All attempts since the disk became full. */
  #attempts = 0;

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
      this.#attempts = 0;
      engine.avoidLeading(isFull);
    }
    if (!isFull || !isLeader || nowMs - this.#lastAttemptMs < HANDOVER_RETRY_MS) return;
    this.#lastAttemptMs = nowMs;
    this.#attempts += 1;
    // The last attempt has failed. So begin with the next voter, and try the same one last.
    const candidates = this.#findSuccessors(members);
    const next = candidates.indexOf(this.#successor) + 1;
    const ordered = [...candidates.slice(next), ...candidates.slice(0, next)];
    this.#successor = ordered.find((node) => engine.transferTo(node) === null) ?? 0;
    this.#failedAttempts = this.#successor === 0 ? this.#failedAttempts + 1 : 0;
  }

  /** When the next attempt to hand over leadership is due; Infinity if none is needed. */
  get dueMs(): number {
    return this.#wasFull && this.#wasLeader ? this.#lastAttemptMs + HANDOVER_RETRY_MS : Infinity;
  }

  /** Whether too few voters have space, so that no leader can accept writes. */
  lacksQuorum(members: Members): boolean {
    const { directory, isDiskFull } = this.#context;
    return (isDiskFull() || directory.hasFullDisk) && !this.#hasQuorumWithSpace(members);
  }

  /** Why a leader cannot accept this write now; `null` if it can. */
  findRefusal(members: Members, request: RequestId): QuorateError | null {
    const { group, isDiskFull } = this.#context;
    if (this.lacksQuorum(members)) return writesPaused(group, request);
    if (!isDiskFull()) return null;
    // The client repeats the write until the handover, so its caller sees no error.
    if (this.#delaysHandover(members)) return noLeader(group, 0, "not-applied", request);
    // Another voter has space. Refer the client to it, unless several attempts to hand over have
    // failed.
    if (this.#failedAttempts >= HANDOVER_ATTEMPTS_MAX || this.#findSuccessors(members).length === 0)
      return writesPaused(group, request);
    return noLeader(group, this.#successor, "not-applied", request);
  }

  /** Whether every quorum has a voter whose disk will soon be full. */
  isSpaceLow(members: Members): boolean {
    return (
      this.#context.directory.hasLowDisk &&
      !this.#hasQuorumWithout(members, ({ node, incarnation }) => this.#announces("diskLow", node, incarnation))
    );
  }

  /** Whether this node and a quorum can still store commands that free space. */
  hasReserve(members: Members): boolean {
    return !this.#isExhausted && this.#hasQuorumWithReserve(members);
  }

  get #isExhausted(): boolean {
    return this.#announces("logExhausted", this.#context.node, 0);
  }

  #hasQuorumWithReserve(members: Members): boolean {
    return this.#hasQuorumWithout(members, ({ node, incarnation }) =>
      this.#announces("logExhausted", node, incarnation),
    );
  }

  #hasQuorumWithSpace(members: Members): boolean {
    const { node: self, isDiskFull } = this.#context;
    return this.#hasQuorumWithout(members, ({ node, incarnation }) =>
      node === self ? isDiskFull() : this.#announces("diskFull", node, incarnation),
    );
  }

  #hasQuorumWithout(members: Members, isExcluded: (voter: Member) => boolean): boolean {
    const quorum = quorumOf(members);
    let bits = 0;
    for (const voter of quorum.voters) if (!isExcluded(voter)) bits |= quorum.bit(voter.node, voter.incarnation);
    return quorum.isAcceptQuorum(bits);
  }

  /**
   * While no leader could accept writes, an election would only use up the rest of the log. Then a voter qualifies
   * only if it could accept commands that free space, and this node cannot.
   * Otherwise a voter with little space counts, as successor or for its quorum, only once this disk has stayed full.
   */
  #findSuccessors(members: Members): readonly number[] {
    if (this.lacksQuorum(members)) {
      if (!this.#isExhausted || !this.#hasQuorumWithReserve(members)) return [];
      return members.voters
        .filter(({ node, incarnation }) => !this.#announces("logExhausted", node, incarnation))
        .map(({ node }) => node);
    }
    if (this.#delaysHandover(members)) return [];
    return members.voters.filter((voter) => this.#isFit(voter)).map(({ node }) => node);
  }

  /** Whether a voter could take over, but its quorum is about to be full. Call only while a quorum has space. */
  #delaysHandover(members: Members): boolean {
    const hasSuccessor = members.voters.some((voter) => this.#isFit(voter));
    return hasSuccessor && !this.#hasQuorumWithout(members, (voter) => !this.#isFit(voter));
  }

  #isFit({ node, incarnation }: Member): boolean {
    if (node === this.#context.node || this.#announces("diskFull", node, incarnation)) return false;
    return this.#attempts > HANDOVER_ATTEMPTS_MAX || !this.#announces("diskLow", node, incarnation);
  }

  #announces(field: "diskFull" | "diskLow" | "logExhausted", node: number, incarnation: number): boolean {
    return this.#context.directory.announcementOf(node, incarnation)?.[field] ?? false;
  }
}
