import { hasCode, isOutage, QuorateError, waitBriefly } from "@quorate/base";
import { type Caller, LocalLease, type SessionLease } from "@quorate/machine";
import { nameActor, storedKeyOf } from "../definition.ts";
import type { Acquired, Command, Owned, Result } from "../machine/command.ts";
import { ACTORS_MACHINE } from "../machine/machine.ts";
import { addResult, type CallId, type Results } from "../machine/results.ts";
import type { WorkerParts } from "./context.ts";

/** After these errors of the cluster, another attempt or another worker may succeed. */
export function mayTryAgain(error: unknown): boolean {
  return isOutage(error) || hasCode(error, "CLOSED", "FENCED", "SESSION_ENDED");
}

/** A worker's hold on one actor, from one `acquire` until it is lost or released, with what the cluster stores. */
export class Ownership {
  readonly token: number;
  /** Null stands for the initial state. */
  state: Uint8Array | null;
  results: Results;
  readonly #key: StoredKey;
  readonly #parts: WorkerParts;
  readonly #lost = new AbortController();
  #session: SessionLease;
  /** Runs from the last acknowledged command. The machine keeps other workers out for longer (actor rules 4 and 5). */
  #lease: LocalLease;

  /**
   * Acquires an actor, or returns its owner.
   *
   * @param unreachable - the URL of a worker that the caller does not reach.
   */
  static async acquire(
    parts: WorkerParts,
    name: string,
    key: string,
    unreachable?: string,
  ): Promise<Ownership | Owned> {
    const { id: worker, url, leaseMs } = parts;
    const stored = new StoredKey(parts, name, key);
    const session = await stored.session();
    const command = { kind: "acquire", worker, url, leaseMs, replaces: 0 } as const;
    let [result, lease] = await stored.send(command, leaseMs);
    // A worker that could not release its actors keeps them for as long as its client runs. An owner that
    // other callers reach has a lease, so it is not replaced.
    if (
      result.kind === "owned" &&
      result.leaseMs === 0 &&
      (result.url === unreachable || (await hasLeft(parts, name, result.url)))
    )
      [result, lease] = await stored.send({ ...command, replaces: result.token }, leaseMs);
    return result.kind === "owned" ? result : new Ownership(parts, stored, session, result as Acquired, lease);
  }

  private constructor(parts: WorkerParts, key: StoredKey, session: SessionLease, stored: Acquired, lease: LocalLease) {
    this.#parts = parts;
    this.#key = key;
    this.#session = session;
    this.#lease = lease;
    this.token = stored.token;
    this.state = stored.state;
    // Log time means nothing here, so the results age from now.
    const savedAtMs = parts.clock.nowMs();
    this.results = { ...stored.results, kept: stored.results.kept.map((kept) => ({ ...kept, savedAtMs })) };
  }

  /** Aborts when the worker must not use the actor any more. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  sessionEndsInMs(): number {
    return this.#session.endsInMs();
  }

  /**
   * Makes sure that `state` is current, and that the lease lasts long enough for `keepRenewing`.
   *
   * @throws QuorateError `FENCED` or an error of the cluster. The actor is then lost.
   */
  async confirm(): Promise<void> {
    const { leaseMs } = this.#parts;
    if (this.#lease.remainingMs() > leaseMs / 2) return;
    await this.#send({ kind: "renew", token: this.token }, leaseMs);
    this.#session = await this.#key.session();
    // After a late reply, another worker may have the actor again.
    if (this.#lease.remainingMs() <= 0) throw this.#lose(this.#key.fencedError());
  }

  /** Renews the lease until the returned function is called. If that fails, the actor is lost before the lease ends. */
  keepRenewing(): () => void {
    const { clock, leaseMs } = this.#parts;
    let isStopped = false;
    let cancel = (): void => undefined;
    const renew = (): void => {
      const timeoutMs = Math.max(1, Math.floor(this.#lease.remainingMs()));
      // The failure is the reason of `lost`.
      this.#send({ kind: "renew", token: this.token }, timeoutMs).then(schedule, () => undefined);
    };
    const schedule = (): void => {
      if (!isStopped) cancel = clock.after(Math.max(0, this.#lease.remainingMs() - leaseMs / 3), renew);
    };
    schedule();
    return () => {
      isStopped = true;
      cancel();
    };
  }

  async save(state: Uint8Array | null, call: CallId, result: Uint8Array): Promise<void> {
    await this.#send({ kind: "save", token: this.token, state, call, result }, this.#parts.leaseMs);
    this.state = state;
    this.results = addResult(this.results, call, result, this.#parts.clock.nowMs());
  }

  /** Ends the use of the actor. */
  abandon(): void {
    if (!this.lost.aborted) this.#lose(this.#key.fencedError());
  }

  /** Lets other workers acquire the actor at once. Call `abandon` first. */
  async release(): Promise<void> {
    try {
      await this.#key.send({ kind: "release", token: this.token }, this.#parts.leaseMs);
    } catch (error) {
      // The actor also becomes free when the session or the announcement ends.
      if (!mayTryAgain(error)) throw error;
    }
  }

  /** Any failure loses the actor (actor rule 3): a save without an answer may still change what the cluster stores. */
  async #send(command: Command, timeoutMs: number): Promise<void> {
    try {
      const [result, lease] = await this.#key.send(command, timeoutMs);
      if (result.kind === "fenced") throw this.#key.fencedError();
      if (lease.isLongerThan(this.#lease)) this.#lease = lease;
    } catch (error) {
      throw this.#lose(error as QuorateError);
    }
  }

  #lose(error: QuorateError): QuorateError {
    this.#lost.abort(error);
    return error;
  }
}

/** If the main group does not answer, the owner counts as present: a redirect to it is always safe. */
async function hasLeft(parts: WorkerParts, name: string, url: string): Promise<boolean> {
  return url === parts.url || !(await parts.isAnnounced(name, url).catch(() => true));
}

/** The key of the machine that stores one actor. */
class StoredKey {
  readonly #parts: WorkerParts;
  readonly #caller: Caller;
  readonly #name: string;
  readonly #key: string;

  constructor(parts: WorkerParts, name: string, key: string) {
    this.#parts = parts;
    this.#caller = parts.callerOf(storedKeyOf(name, key));
    this.#name = name;
    this.#key = key;
  }

  session(): Promise<SessionLease> {
    return this.#unlessClosed(this.#caller.session({ timeoutMs: this.#parts.leaseMs }));
  }

  /** Returns the result, and the lease that it grants unless it is a refusal. */
  async send(command: Command, timeoutMs: number): Promise<[Result, LocalLease]> {
    const { codecs, leaseClock, leaseMs } = this.#parts;
    const lease = new LocalLease(leaseClock, leaseClock.read(), leaseMs);
    const bytes = codecs.command.encode([storedKeyOf(this.#name, this.#key), command]);
    const reply = await this.#unlessClosed(this.#caller.call(ACTORS_MACHINE, bytes, { timeoutMs }));
    return [codecs.result.decode(reply.bytes), lease];
  }

  #unlessClosed<T>(request: Promise<T>): Promise<T> {
    const { clock, closing, url } = this.#parts;
    return waitBriefly(clock, closing, request, () => {
      const message = `The worker at ${url} was closed before the cluster had answered about ${nameActor(this.#name, this.#key)}.`;
      throw new QuorateError("CLOSED", message, { outcome: "unknown" });
    });
  }

  fencedError(): QuorateError {
    const message = `The worker at ${this.#parts.url} no longer owns ${nameActor(this.#name, this.#key)}.`;
    return new QuorateError("FENCED", message, { outcome: "not-applied" });
  }
}
