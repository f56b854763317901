import type { QuorateError } from "@quorate/base";
import type { Done } from "../../disk/disk.ts";
import { snapshotDamaged, snapshotGone, snapshotRevoked, tooStale } from "../../errors.ts";
import type { SnapshotChunk } from "../../transport/transport.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

interface SnapshotRequest {
  readonly minRevision: number;
  readonly arrivedMs: number;
  readonly position: number;
  readonly done: Done<SnapshotChunk>;
}

/** What `SnapshotRequests` needs from its replica. */
type SnapshotRequestContext = Pick<
  ReplicaContext,
  "group" | "node" | "limits" | "callbacks" | "store" | "snapshotSender"
>;

/**
 * Serves snapshots to clients. The first request of a client waits for a snapshot that includes the
 * revision that the client asks for. The client's next requests read the rest of the same snapshot.
 */
export class SnapshotRequests {
  readonly #context: SnapshotRequestContext;
  #waiting: SnapshotRequest[] = [];

  constructor(context: SnapshotRequestContext) {
    this.#context = context;
  }

  /** Whether a request waits for a snapshot. */
  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Adds a request for a snapshot that includes `minRevision`, from byte `position` on. */
  add(minRevision: number, position: number, nowMs: number, done: Done<SnapshotChunk>): void {
    this.#waiting.push({ minRevision, position, arrivedMs: nowMs, done });
  }

  /** Reads part of the snapshot of `slot`, from byte `position` on. */
  read(slot: number, position: number, done: Done<SnapshotChunk>): void {
    const { group, node, store, snapshotSender } = this.#context;
    snapshotSender.readPart(group, slot, position, (error, chunk) => {
      if (error === null && chunk !== null) done(null, chunk);
      else if (error?.code === "LOG_CORRUPT") done(snapshotDamaged(group, slot, error), undefined as never);
      else if (store.backups.wasRevoked(slot)) done(snapshotRevoked(group, node, slot), undefined as never);
      else done(error ?? snapshotGone(group, slot), undefined as never);
    });
  }

  /**
   * Returns whether a checkpoint of the present state would serve a waiting request. `revision` is
   * the revision of that state.
   */
  needsCheckpoint(revision: number): boolean {
    return (
      this.#waiting.length > 0 &&
      this.#waiting.some((request) => request.minRevision <= revision && !this.#isMet(request))
    );
  }

  /**
   * Answers each request for which a recent enough snapshot exists. Refuses a request if this
   * replica has not reached the requested revision within `staleWaitMs`. `revision` is that of the
   * present state.
   */
  answer(revision: number, nowMs: number): void {
    if (this.#waiting.length === 0) return;
    const { group, limits, callbacks } = this.#context;
    const stillWaiting: SnapshotRequest[] = [];
    for (const request of this.#waiting) {
      if (this.#isMet(request)) this.read(this.#context.store.head!.slot, request.position, request.done);
      else if (request.minRevision > revision && nowMs - request.arrivedMs >= limits.staleWaitMs)
        callbacks.refuse(request.done, tooStale(group, revision, request.minRevision));
      else stillWaiting.push(request);
    }
    this.#waiting = stillWaiting;
  }

  /** Refuses all waiting requests, because a checkpoint failed or the replica stops. */
  refuseAll(error: QuorateError): void {
    const requests = this.#waiting;
    this.#waiting = [];
    for (const { done } of requests) this.#context.callbacks.refuse(done, error);
  }

  /** Whether the newest snapshot includes the revision that the request needs. */
  #isMet({ minRevision }: SnapshotRequest): boolean {
    const latest = this.#context.store.head;
    return latest !== null && latest.revision >= minRevision;
  }
}
