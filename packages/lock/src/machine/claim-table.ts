import { type Claim, isLease, type Want } from "./claim.ts";
import type { LockCounter } from "./counts.ts";
import { ClaimEndTimes } from "./delay.ts";
import { LockQueue } from "./lock-queue.ts";

/**
 * All claims (requests for locks, waiting or granted), with indexes by lock, by session, by secret and by end
 * time. A snapshot contains the claims, but not the indexes. When a replica restores a snapshot, it
 * creates the indexes again.
 */
export class ClaimTable {
  /** Claims by their `sequence`, in ascending order. */
  readonly claims: Map<number, Claim> = new Map();
  /**
   * Locks that at least one claim occupies or waits for. A free lock has no entry. Its last fencing
   * token need not be stored: each token is the revision of the grant, so the next token is higher.
   */
  readonly locks: Map<string, LockQueue> = new Map();
  readonly endTimes: ClaimEndTimes = new ClaimEndTimes();
  /** The sum of the names of all claims that are or will be leases. */
  leasedNameCount = 0;
  /** Null unless a node reports metrics of these claims. */
  counter: LockCounter | null = null;
  /**
   * The sequence number of each claim, by session and claim id. Leases and lost claims are left out, because
   * no session owns them.
   */
  readonly #bySession = new Map<number, Map<number, number>>();
  /** The sequence number of each claim that is or will be a lease, unless it is lost. */
  readonly #bySecret = new Map<string, number>();
  readonly #onChanged: (claim: Claim) => void;

  /** @param onChanged - called for every claim that was added, changed or removed. */
  constructor(onChanged: (claim: Claim) => void) {
    this.#onChanged = onChanged;
  }

  find(session: number, id: number): Claim | null {
    const sequence = this.#bySession.get(session)?.get(id);
    return sequence === undefined ? null : this.getClaim(sequence);
  }

  findBySecret(secret: string): Claim | null {
    const sequence = this.#bySecret.get(secret);
    return sequence === undefined ? null : this.getClaim(sequence);
  }

  getClaim(sequence: number): Claim {
    const claim = this.claims.get(sequence);
    if (claim === undefined) throw new Error(`a queue names claim ${sequence}, which is not in the table`);
    return claim;
  }

  /** Returns the waiting and the held claims of a session, in log order. */
  listClaims(session: number): readonly Claim[] {
    // A claim that the session has taken over is indexed after later ones, but not on a replica that has restored an image.
    const sequences = [...(this.#bySession.get(session)?.values() ?? [])].sort((a, b) => a - b);
    return sequences.map((sequence) => this.getClaim(sequence));
  }

  /** Returns the claims that are or will be leases, and are not lost, in log order. */
  listWithSecret(): readonly Claim[] {
    return [...this.#bySecret.values()].sort((a, b) => a - b).map((sequence) => this.getClaim(sequence));
  }

  countClaims(session: number): number {
    return this.#bySession.get(session)?.size ?? 0;
  }

  /** Adds a new claim in any state. Its `sequence` must be greater than that of all others. */
  add(newClaim: Claim): void {
    const claim = { ...newClaim, wants: newClaim.wants.map((want) => this.#shareName(want)) };
    this.claims.set(claim.sequence, claim);
    for (const want of claim.wants) {
      let lock = this.locks.get(want.lock);
      if (lock === undefined) this.locks.set(want.lock, (lock = new LockQueue(want.lock)));
      if (claim.state === "queued") lock.enqueue(claim, want);
      else lock.occupy(claim, want);
    }
    if (claim.state !== "lost") this.#noteOwner(claim);
    this.endTimes.set(claim.sequence, claim.endsAtMs);
    this.#onChanged(claim);
  }

  /**
   * Replaces a claim by a changed copy of it. The state of the copy is the same, or a later one in
   * this order: queued → held → revoked → lost. The copy may have another owner.
   */
  replace(claim: Claim): void {
    const before = this.getClaim(claim.sequence);
    this.claims.set(claim.sequence, claim);
    if (before.state === "queued" && claim.state !== "queued") {
      for (const want of claim.wants) this.locks.get(want.lock)!.occupy(claim, want);
    }
    if (claim.state === "lost") {
      for (const want of claim.wants) this.locks.get(want.lock)!.loseHolder(claim, want);
      this.#forgetOwner(claim);
    } else if (claim.session !== before.session || claim.id !== before.id || claim.deadline !== before.deadline) {
      this.#forgetOwner(before);
      this.#noteOwner(claim);
      this.#onChanged(before);
    }
    this.endTimes.set(claim.sequence, claim.endsAtMs);
    this.#onChanged(claim);
  }

  remove(claim: Claim): void {
    this.claims.delete(claim.sequence);
    for (const want of claim.wants) {
      const lock = this.locks.get(want.lock)!;
      if (claim.state === "queued") lock.dequeue(claim, want);
      else lock.vacate(claim, want);
      if (lock.isEmpty()) this.locks.delete(want.lock);
    }
    if (claim.state !== "lost") this.#forgetOwner(claim);
    this.endTimes.set(claim.sequence, 0);
    this.#onChanged(claim);
  }

  /**
   * Returns `want` with the name string of the existing lock. Otherwise each claim would keep its own
   * copy of the name in memory.
   */
  #shareName(want: Want): Want {
    const lock = this.locks.get(want.lock);
    return lock === undefined ? want : { ...want, lock: lock.name };
  }

  #noteOwner(claim: Claim): void {
    if (claim.deadline?.secret) {
      this.#bySecret.set(claim.deadline.secret, claim.sequence);
      this.leasedNameCount += claim.wants.length;
    }
    if (isLease(claim)) return;
    const ids = this.#bySession.get(claim.session);
    if (ids === undefined) this.#bySession.set(claim.session, new Map([[claim.id, claim.sequence]]));
    else ids.set(claim.id, claim.sequence);
  }

  #forgetOwner(claim: Claim): void {
    if (claim.deadline?.secret) {
      this.#bySecret.delete(claim.deadline.secret);
      this.leasedNameCount -= claim.wants.length;
    }
    const ids = this.#bySession.get(claim.session);
    ids?.delete(claim.id);
    if (ids?.size === 0) this.#bySession.delete(claim.session);
  }
}
