import type { QuorateError, RequestId } from "@quorate/base";
import { type Engine, type Members, quorumOf } from "@quorate/paxos";
import { noLeader, writesPaused } from "../errors.ts";
import type { PeerDirectory } from "./peer-directory.ts";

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
    const candidates = this.#otherVotersWithSpace(members);
    const next = candidates.indexOf(this.#successor) + 1;
    const ordered = [...candidates.slice(next), ...candidates.slice(0, next)];
    this.#successor = ordered.find((node) => engine.transferTo(node) === null) ?? 0;
    this.#failedAttempts = this.#successor === 0 ? this.#failedAttempts + 1 : 0;
  }

  /** When the next attempt to hand over leadership is due; Infinity if none is needed. */
  get dueMs(): number {
    return this.#wasFull && this.#wasLeader ? this.#lastAttemptMs + HANDOVER_RETRY_MS : Infinity;
  }

  /** Why a leader cannot accept this write now; `null` if it can. */
  findRefusal(members: Members, request: RequestId): QuorateError | null {
    const { group, directory, isDiskFull } = this.#context;
    const isFull = isDiskFull();
    if (!isFull && !directory.hasFullDisk) return null;
    if (!this.#hasQuorumWithSpace(members)) return writesPaused(group, request);
    if (!isFull) return null;
    // Another voter has space. Refer the client to it, unless several attempts to hand over have
    // failed.
    if (this.#failedAttempts >= HANDOVER_ATTEMPTS_MAX) return writesPaused(group, request);
    return noLeader(group, this.#successor, "not-applied", request);
  }

  #hasQuorumWithSpace(members: Members): boolean {
    const { node, isDiskFull } = this.#context;
    const quorum = quorumOf(members);
    let bitsOfVotersWithSpace = 0;
    for (const voter of quorum.voters) {
      const isVoterFull = voter.node === node ? isDiskFull() : this.#isFull(voter.node, voter.incarnation);
      if (!isVoterFull) bitsOfVotersWithSpace |= quorum.bit(voter.node, voter.incarnation);
    }
    return quorum.isAcceptQuorum(bitsOfVotersWithSpace);
  }

  #otherVotersWithSpace({ voters }: Members): readonly number[] {
    const others = voters.filter(({ node }) => node !== this.#context.node);
    return others.filter(({ node, incarnation }) => !this.#isFull(node, incarnation)).map(({ node }) => node);
  }

  /** Whether a node has announced that its disk is full. */
  #isFull(node: number, incarnation: number): boolean {
    return this.#context.directory.announcementOf(node, incarnation)?.diskFull ?? false;
  }
}
