/**
 * Used instead of a command index for sessions that expired. Sessions expire before the first
 * command of a batch is applied, so no command ends them.
 */
export const BEFORE_COMMANDS: number = -1;

/** A living session, as computed from the log. */
interface GhostSession {
  readonly ttlMs: number;
  readonly renewedMs: number;
  /** The true time at which the first node applied the last renewal. */
  readonly renewedAtMs: number;
}

/**
 * Computes from the log which sessions are alive. The checkers compare the result with what the
 * session machine does.
 */
export class GhostSessions {
  readonly #living = new Map<number, GhostSession>();
  /** Why each past session ended. */
  readonly #endReasons = new Map<number, string>();
  /**
   * The sessions that ended in the current batch, each with the index of the command that ended it.
   */
  #endedNow: { readonly id: number; readonly command: number }[] = [];
  #commandIndex = BEFORE_COMMANDS;
  /** Called with the id of each session that expires. */
  onExpired: (id: number) => void = () => undefined;

  /** Begins a batch. Sessions that end before its first command have expired. */
  beginBatch(): void {
    this.#endedNow = [];
    this.#commandIndex = BEFORE_COMMANDS;
  }

  /** Sets the index of the next command in the batch. */
  setCommandIndex(index: number): void {
    this.#commandIndex = index;
  }

  /**
   * Returns the sessions that the command with this index ended in the last batch. For
   * `BEFORE_COMMANDS`, returns the sessions that expired.
   */
  endedBy(command: number): readonly number[] {
    return this.#endedNow.flatMap((ended) => (ended.command === command ? [ended.id] : []));
  }

  /** Whether a session was alive when a command of the last batch was applied. */
  livedAt(id: number, command: number): boolean {
    return this.isAlive(id) || this.#endedNow.some((ended) => ended.id === id && ended.command >= command);
  }

  add(id: number, ttlMs: number, logTimeMs: number, trueMs: number): void {
    if (!this.#endReasons.has(id) && !this.#living.has(id))
      this.#living.set(id, { ttlMs, renewedMs: logTimeMs, renewedAtMs: trueMs });
  }

  renew(id: number, logTimeMs: number, trueMs: number): void {
    const session = this.#living.get(id);
    if (session !== undefined) this.#living.set(id, { ...session, renewedMs: logTimeMs, renewedAtMs: trueMs });
  }

  /**
   * Returns the true time until which a client may rely on an answer that the log gave to this session at
   * `answeredAtMs`; Infinity if the session is not alive.
   */
  reliableUntilMs(id: number, answeredAtMs: number): number {
    const session = this.#living.get(id);
    return session === undefined ? Infinity : Math.min(session.renewedAtMs, answeredAtMs) + session.ttlMs;
  }

  end(id: number, why: string): void {
    if (!this.#living.delete(id)) return;
    this.#endReasons.set(id, why);
    this.#endedNow.push({ id, command: this.#commandIndex });
  }

  endAll(why: string): void {
    for (const id of this.#living.keys()) this.end(id, why);
  }

  /** Advances log time and ends the sessions that have expired. */
  advanceTo(logTimeMs: number): void {
    for (const [id, { ttlMs, renewedMs }] of this.#living) {
      if (renewedMs + ttlMs > logTimeMs) continue;
      this.end(id, `it expired at log time ${renewedMs + ttlMs}`);
      this.onExpired(id);
    }
  }

  isAlive(id: number): boolean {
    return this.#living.has(id);
  }

  /** Returns why a session is not alive. */
  whyEnded(id: number): string {
    return this.#endReasons.get(id) ?? "nobody opened it";
  }
}
