import { IdMap } from "@quorate/base";
import type { LockRequest, Want } from "./lock-request.ts";
import { listWaitingCopies } from "./copies.ts";
import type { LockCounter } from "./counts.ts";
import { RequestEndTimes } from "./delay.ts";
import { LockQueue } from "./lock-queue.ts";
import { RenewedMap } from "./renewed-map.ts";

/**
 * All lock requests, waiting or granted, with indexes by lock, by session, by secret and by end
 * time. A snapshot contains the lock requests, but not the indexes. When a replica restores a snapshot, it
 * creates the indexes again.
 */
export class LockRequestTable {
  readonly #requests = new RenewedMap<number, LockRequest>();
  readonly #locks = new RenewedMap<string, LockQueue>();
  readonly endTimes: RequestEndTimes = new RequestEndTimes();
  /** The sum of the names of all lock requests that are or will be leases. */
  leasedNameCount = 0;
  /** Null unless a node reports metrics of these lock requests. */
  counter: LockCounter | null = null;
  /**
   * The sequence number of each lock request, by the session and `id` of each copy that a session owns. Lost requests
   * are left out.
   */
  readonly #bySession = new Map<number, IdMap<number>>();
  /** The sequence number of each lease that is not lost, by the session and `id` of each of its recipients. */
  readonly #byRecipient = new Map<string, number>();
  /** The sequence number of each lock request that is or will be a lease, unless it is lost. */
  readonly #bySecret = new Map<string, number>();
  readonly #onChanged: (request: LockRequest) => void;

  /** @param onChanged - called for every lock request that was added, changed or removed. */
  constructor(onChanged: (request: LockRequest) => void) {
    this.#onChanged = onChanged;
  }

  /** Lock requests by their `sequence`, in ascending order. */
  get requests(): ReadonlyMap<number, LockRequest> {
    return this.#requests.entries;
  }

  /**
   * Locks that at least one lock request occupies or waits for. A free lock has no entry. Its last fencing
   * token need not be stored: each token is the revision of the grant, so the next token is higher.
   */
  get locks(): ReadonlyMap<string, LockQueue> {
    return this.#locks.entries;
  }

  find(session: number, id: number): LockRequest | null {
    const sequence = this.#bySession.get(session)?.get(id);
    return sequence === undefined ? null : this.getRequest(sequence);
  }

  /** Like `find`, but also returns a lease that this copy has got. */
  findByCopy(session: number, id: number): LockRequest | null {
    const sequence = this.#byRecipient.size === 0 ? undefined : this.#byRecipient.get(copyKey(session, id));
    return sequence === undefined ? this.find(session, id) : this.getRequest(sequence);
  }

  findBySecret(secret: string): LockRequest | null {
    const sequence = this.#bySecret.get(secret);
    return sequence === undefined ? null : this.getRequest(sequence);
  }

  getRequest(sequence: number): LockRequest {
    const request = this.requests.get(sequence);
    if (request === undefined) throw new Error(`a queue names lock request ${sequence}, which is not in the table`);
    return request;
  }

  /** Returns the waiting and the held lock requests of a session, in log order. */
  listRequests(session: number): readonly LockRequest[] {
    // A lock request that the session has taken over is indexed after later ones, but not on a replica that has restored an
    // image.
    const sequences = [...new Set(this.#bySession.get(session)?.values())].sort((a, b) => a - b);
    return sequences.map((sequence) => this.getRequest(sequence));
  }

  /** Returns the lock requests that are or will be leases, and are not lost, in log order. */
  listWithSecret(): readonly LockRequest[] {
    return [...this.#bySecret.values()].sort((a, b) => a - b).map((sequence) => this.getRequest(sequence));
  }

  countRequests(session: number): number {
    return this.#bySession.get(session)?.size ?? 0;
  }

  /** Adds a new lock request in any state. Its `sequence` must be greater than that of all others. */
  add(newRequest: LockRequest): void {
    const request = { ...newRequest, wants: newRequest.wants.map((want) => this.#shareName(want)) };
    this.#requests.set(request.sequence, request);
    for (const want of request.wants) {
      let lock = this.locks.get(want.lock);
      if (lock === undefined) this.#locks.set(want.lock, (lock = new LockQueue(want.lock)));
      if (request.state === "queued") lock.enqueue(request, want);
      else lock.occupy(request, want);
    }
    if (request.state !== "lost") this.#noteOwner(request);
    this.endTimes.set(request.sequence, request.endsAtMs);
    this.#onChanged(request);
  }

  /**
   * Replaces a lock request by a changed copy of it. The state of the copy is the same, or a later one in
   * this order: queued → held → revoked → lost. The copy may have another owner.
   */
  replace(request: LockRequest): void {
    const before = this.getRequest(request.sequence);
    this.#requests.set(request.sequence, request);
    if (before.state === "queued" && request.state !== "queued") {
      for (const want of request.wants) this.locks.get(want.lock)!.occupy(request, want);
    }
    if (request.state === "lost") {
      for (const want of request.wants) this.locks.get(want.lock)!.loseHolder(request, want);
      this.#forgetOwner(request);
    } else if (!hasSameOwners(request, before)) {
      this.#forgetOwner(before);
      this.#noteOwner(request);
      this.#onChanged(before);
    }
    this.endTimes.set(request.sequence, request.endsAtMs);
    this.#onChanged(request);
  }

  remove(request: LockRequest): void {
    this.#requests.delete(request.sequence);
    for (const want of request.wants) {
      const lock = this.locks.get(want.lock)!;
      if (lock.requestCount === 1) this.#locks.delete(want.lock);
      else if (request.state === "queued") lock.dequeue(request, want);
      else lock.vacate(request, want);
    }
    if (request.state !== "lost") this.#forgetOwner(request);
    this.endTimes.set(request.sequence, 0);
    this.#onChanged(request);
  }

  /**
   * Returns `want` with the name string of the existing lock. Otherwise each lock request would keep its own
   * copy of the name in memory.
   */
  #shareName(want: Want): Want {
    const lock = this.locks.get(want.lock);
    return lock === undefined ? want : { ...want, lock: lock.name };
  }

  #noteOwner(request: LockRequest): void {
    if (request.deadline?.secret) {
      this.#bySecret.set(request.deadline.secret, request.sequence);
      this.leasedNameCount += request.wants.length;
    }
    for (const { session, id } of listWaitingCopies(request))
      this.#bySession.getOrInsertComputed(session, createIdMap).set(id, request.sequence);
    for (const { session, id, isRecipient } of request.repetitions?.copies ?? [])
      if (isRecipient) this.#byRecipient.set(copyKey(session, id), request.sequence);
  }

  #forgetOwner(request: LockRequest): void {
    if (request.deadline?.secret) {
      this.#bySecret.delete(request.deadline.secret);
      this.leasedNameCount -= request.wants.length;
    }
    for (const { session, id } of listWaitingCopies(request)) {
      const ids = this.#bySession.get(session);
      ids?.delete(id);
      if (ids?.size === 0) this.#bySession.delete(session);
    }
    for (const { session, id, isRecipient } of request.repetitions?.copies ?? [])
      if (isRecipient) this.#byRecipient.delete(copyKey(session, id));
  }
}

function createIdMap(): IdMap<number> {
  return new IdMap();
}

function copyKey(session: number, id: number): string {
  return `${session} ${id}`;
}

function hasSameOwners(one: LockRequest, other: LockRequest): boolean {
  const hasSameCopies = one.session === other.session && one.id === other.id && one.repetitions === other.repetitions;
  return hasSameCopies && one.deadline === other.deadline;
}
