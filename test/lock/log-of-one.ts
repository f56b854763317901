import { type Clock, LeaseClock, type LeaseTime, QuorateError, type RequestId } from "@quorate/base";
import { lockMachine, type LockShape, type LockMode, type Want } from "@quorate/lock";
import {
  type At,
  LocalLease,
  type Caller,
  type CallOptions,
  type Image,
  type Reply,
  type SessionLease,
  type Settled,
  type StateMachine,
} from "@quorate/machine";

/** Returns all bytes of an image, read in chunks of `chunkBytes`. */
export function imageBytes(image: Image, chunkBytes: number = 1 << 16): Uint8Array {
  const chunks: Uint8Array[] = [];
  for (let chunk = image.next(chunkBytes); chunk !== null; chunk = image.next(chunkBytes)) chunks.push(chunk);
  image.release();
  return Buffer.concat(chunks);
}

export function want(lock: string, mode: LockMode = "exclusive", permits: number = 0, permitsMax: number = 0): Want {
  return { lock, mode, permits, permitsMax };
}

/**
 * The lock machine on a log with one replica. Each step increments the revision; tests set log time
 * and choose the sessions.
 */
export class LogOfOne {
  readonly liveSessions: Set<number> = new Set([1, 2, 3, 4]);
  machine: StateMachine<LockShape>;
  revision = 100;
  /** The version in force. */
  version = lockMachine.version;
  logTimeMs = 0;

  constructor() {
    this.machine = lockMachine.create(this.context());
  }

  context(): Parameters<typeof lockMachine.create>[0] {
    return {
      resultBytesMax: 4 << 20,
      holdsLock: () => false,
      position: this,
      sessionLives: (session) => this.liveSessions.has(session),
    };
  }

  private at(session: number): At {
    this.revision += 1;
    return this.now(session);
  }

  /** The revision and log time of the last step, with `session` as the caller. */
  now(session: number): At {
    return { revision: this.revision, logTimeMs: this.logTimeMs, session, version: this.version };
  }

  apply(session: number, command: LockShape["command"]): LockShape["result"] {
    const { codecs } = lockMachine;
    const result = this.machine.apply(codecs.command.decode(codecs.command.encode(command)), this.at(session));
    return codecs.result.decode(codecs.result.encode(result));
  }

  /** Submits a lock request for these locks. */
  acquire(
    session: number,
    claim: number,
    wants: readonly Want[],
    options: { readonly wait?: boolean; readonly delayMs?: number; readonly sessionTtlMs?: number } = {},
  ): LockShape["result"] {
    const { wait = true, delayMs = 0, sessionTtlMs = 1000 } = options;
    return this.apply(session, {
      kind: "acquire",
      claim,
      wants,
      wait,
      delayMs,
      sessionTtlMs,
      value: new Uint8Array(0),
    });
  }

  /** State and token of a lock request as text, such as `held 106`. */
  status(session: number, claim: number): string {
    const answer = this.query({ kind: "claim", session, claim });
    if (answer.kind !== "claim") throw new Error(answer.kind);
    const { state, token } = answer.status;
    return token === 0 ? state : `${state} ${token}`;
  }

  query(query: LockShape["query"]): LockShape["answer"] {
    const { codecs } = lockMachine;
    const answer = this.machine.query!(codecs.query.decode(codecs.query.encode(query)), this.now(0));
    return codecs.answer.decode(codecs.answer.encode(answer));
  }

  validate(lock: string, token: number): boolean {
    const answer = this.query({ kind: "validate", lock, token });
    return answer.kind === "validate" && answer.held;
  }

  /**
   * Advances log time, and runs a clock step if the machine has something due, as a leader would.
   */
  advanceTo(logTimeMs: number): void {
    this.logTimeMs = logTimeMs;
    if (this.machine.dueMs!() <= logTimeMs) this.machine.advance!(this.at(0));
  }

  /** Ends several sessions in one step. The machine is notified of each in turn. */
  endSessions(...sessions: readonly number[]): void {
    const at = this.at(0);
    for (const session of sessions) this.liveSessions.delete(session);
    for (const session of sessions) this.machine.sessionEnded!(session, at);
  }

  /** Creates a new machine from an image of this one. */
  restored(chunkBytes: number = 1 << 16): StateMachine<LockShape> {
    const image = this.machine.image();
    const restore = lockMachine.restore(this.context(), lockMachine.version);
    for (let chunk = image.next(chunkBytes); chunk !== null; chunk = image.next(chunkBytes)) restore.push(chunk);
    return restore.end();
  }
}

/** Waits until all work that needs no timer has finished. */
export async function settled(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** A client with one session. Its calls are applied immediately, unless the test delays them. */
export class TestCaller implements Caller {
  readonly commands: string[] = [];
  /** Calls of these kinds wait until `letGo`. */
  readonly heldBack: Set<string> = new Set();
  /** The request numbers passed to `settle`. */
  readonly settledNumbers: number[] = [];
  /** How long the client may still rely on its session. */
  localLease: LocalLease;
  readonly lease: SessionLease;
  private readonly log: LogOfOne;
  private readonly ended = new AbortController();
  private readonly renewedListeners = new Set<() => void>();
  private waiting: (() => void)[] = [];
  private lastNumber = 0;

  constructor(log: LogOfOne, clock: Clock, session: number, ttlMs: number = 900) {
    this.log = log;
    const leaseClock = new LeaseClock(clock);
    this.localLease = new LocalLease(leaseClock, leaseClock.read(), ttlMs);
    this.lease = {
      id: session,
      ttlMs,
      clock: leaseClock,
      remainingMs: () => this.localLease.remainingMs(),
      endsInMs: () => this.localLease.endsInMs(),
      onRenewed: (told) => {
        this.renewedListeners.add(told);
        return () => this.renewedListeners.delete(told);
      },
      ended: this.ended.signal,
    };
  }

  /** Confirms a renewal that the client sent at `sent`. */
  renew(ttlMs: number = this.lease.ttlMs, sent: LeaseTime = this.lease.clock.read()): void {
    this.localLease = new LocalLease(this.lease.clock, sent, ttlMs);
    Object.assign(this.lease, { lastRenewal: { sent, revision: ++this.log.revision } });
    for (const told of this.renewedListeners) told();
  }

  end(): void {
    this.ended.abort();
  }

  letGo(): void {
    this.heldBack.clear();
    const { waiting } = this;
    this.waiting = [];
    for (const go of waiting) go();
  }

  async call(_machine: string, command: Uint8Array, options: CallOptions = {}): Promise<Reply> {
    const decoded = lockMachine.codecs.command.decode(command);
    const number = ++this.lastNumber;
    this.commands.push(decoded.kind);
    if (this.heldBack.has(decoded.kind)) await this.go(options.signal, { session: this.lease.id, number });
    if (this.ended.signal.aborted)
      throw new QuorateError("SESSION_ENDED", "the session is over", { outcome: "not-applied" });
    return this.reply(lockMachine.codecs.result.encode(this.log.apply(this.lease.id, decoded)));
  }

  async read(_machine: string, query: Uint8Array): Promise<Reply> {
    return this.reply(lockMachine.codecs.answer.encode(this.log.query(lockMachine.codecs.query.decode(query))));
  }

  async *watch(
    _machine: string,
    request: (afterRevision: number) => Uint8Array,
    options: CallOptions = {},
  ): AsyncGenerator<Reply, void, undefined> {
    const { codecs } = lockMachine;
    let wake: () => void = () => {};
    const watcher = this.log.machine.watch!(codecs.watch.decode(request(0)), () => wake());
    const { signal } = options;
    const stop = (): void => wake();
    signal?.addEventListener("abort", stop, { once: true });
    try {
      for (;;) {
        if (signal?.aborted === true) throw new QuorateError("ABORTED", "the signal fired", { outcome: "not-applied" });
        const woken = new Promise<void>((resolve) => (wake = resolve));
        const events = watcher.pull(1 << 16);
        for (const event of events) {
          const bytes = codecs.event.encode(codecs.event.decode(codecs.event.encode(event)));
          // The events of a watch have no log time.
          yield { ...this.reply(bytes), logTimeMs: 0 };
        }
        if (events.length === 0) await woken;
      }
    } finally {
      signal?.removeEventListener("abort", stop);
      watcher.close();
    }
  }

  settle(request: RequestId): Promise<Settled> {
    this.settledNumbers.push(request.number);
    return Promise.resolve({ outcome: "not-applied" });
  }

  session(): Promise<SessionLease> {
    return Promise.resolve(this.lease);
  }

  private reply(bytes: Uint8Array): Reply {
    return { bytes, revision: this.log.revision, logTimeMs: this.log.logTimeMs };
  }

  /** Waits for `letGo`. An abort before that leaves the outcome unknown. */
  private go(signal: AbortSignal | undefined, request: RequestId): Promise<void> {
    return new Promise((resolve, reject) => {
      this.waiting.push(resolve);
      signal?.addEventListener(
        "abort",
        () => reject(new QuorateError("ABORTED", "the signal fired", { outcome: "unknown", request })),
        { once: true },
      );
    });
  }
}
