import { QuorateError } from "@quorate/base";
import type { At, Caller, Image, MachineDefinition, Reply, SessionLease, StateMachine } from "@quorate/machine";
import { type KvLimits, kvMachine, type KvShape } from "@quorate/kv";

/** Each check visits the whole state, so a long test has them only at its start. */
const CHECKED_REVISIONS = 200;

const encoder = new TextEncoder();

export function bytes(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Returns the changes in an event; none if it is of another kind. */
export function changesOf(event: KvShape["event"] | undefined): readonly unknown[] {
  return event?.kind === "changes" ? event.changes : [];
}

/** Returns all bytes of an image, read in chunks of `chunkBytes`. */
export function imageBytes(image: Image, chunkBytes: number = 1 << 16): Uint8Array {
  const chunks: Uint8Array[] = [];
  for (let chunk = image.next(chunkBytes); chunk !== null; chunk = image.next(chunkBytes)) chunks.push(chunk);
  image.release();
  return Buffer.concat(chunks);
}

/** A log with one replica and no network. Each step increments the revision; tests set log time. */
export class LogOfOne {
  readonly definition: MachineDefinition<KvShape>;
  readonly liveSessions: Set<number> = new Set([1]);
  readonly heldLocks: Map<string, number> = new Map();
  machine: StateMachine<KvShape>;
  revision = 1;
  /** The version in force. */
  version: number;
  /** Maximum size of one result in bytes. */
  resultBytesMax = 4 << 20;
  logTimeMs = 0;
  /** A test that counts the work of the product turns this off. */
  checksInvariants = true;
  /** Aborted when session 1 ends. */
  readonly #sessionEnd = new AbortController();
  /** One function per watch. Calling it ends that watch without an error. */
  readonly cuts: (() => void)[] = [];

  constructor(limits: Partial<KvLimits> = {}) {
    this.definition = kvMachine(limits);
    this.version = this.definition.version;
    this.machine = this.definition.create(this.context());
  }

  context(): Parameters<MachineDefinition<KvShape>["create"]>[0] {
    const bytesMax = (): number => this.resultBytesMax;
    return {
      get resultBytesMax() {
        return bytesMax();
      },
      holdsLock: (lock, token) => this.heldLocks.get(lock) === token,
      sessionLives: (session) => this.liveSessions.has(session),
    };
  }

  apply(command: KvShape["command"], session: number = 1): KvShape["result"] {
    this.revision += 1;
    const result = this.machine.apply(command, this.at(session));
    this.#assertInvariants();
    return result;
  }

  #assertInvariants(): void {
    if (this.checksInvariants && this.revision <= CHECKED_REVISIONS) this.machine.assertInvariants(this);
  }

  private at(session: number): At {
    return { revision: this.revision, logTimeMs: this.logTimeMs, session, version: this.version };
  }

  put(key: string, value: string): KvShape["result"] {
    return this.apply({ kind: "put", key: key, value: bytes(value), flags: 0, ttlMs: 0 });
  }

  advanceTo(logTimeMs: number): void {
    this.revision += 1;
    this.logTimeMs = logTimeMs;
    this.machine.advance?.(this.at(0));
    this.#assertInvariants();
  }

  endSession(session: number): void {
    if (session === 1) this.#sessionEnd.abort();
    this.revision += 1;
    this.liveSessions.delete(session);
    this.machine.sessionEnded?.(session, this.at(session));
    this.#assertInvariants();
  }

  query(query: KvShape["query"]): KvShape["answer"] {
    const answer = this.machine.query?.(query, this.at(0));
    if (answer === undefined) throw new Error("the machine answers no queries");
    return answer;
  }

  /** Creates a new machine from an image of this one. */
  restored(chunkBytes: number = 1 << 16): StateMachine<KvShape> {
    const image = this.machine.image();
    const restore = this.definition.restore(this.context(), this.definition.version);
    for (let chunk = image.next(chunkBytes); chunk !== null; chunk = image.next(chunkBytes)) restore.push(chunk);
    return restore.end();
  }

  /**
   * A caller with session 1. All commands and replies pass through the codecs, as on a real
   * connection.
   */
  caller(watchBytesMax: number = 1 << 16): Caller {
    const { codecs } = this.definition;
    const reply = (encoded: Uint8Array): Reply => ({
      bytes: encoded,
      revision: this.revision,
      logTimeMs: this.logTimeMs,
    });
    return {
      call: async (_machine, command) => reply(codecs.result.encode(this.apply(codecs.command.decode(command)))),
      read: async (_machine, query) => reply(codecs.answer.encode(this.query(codecs.query.decode(query)))),
      watch: (_machine, request, options) => this.#watch(request, reply, watchBytesMax, options?.signal),
      settle: () => Promise.reject(new Error("nothing is unknown here")),
      session: () => Promise.resolve({ id: 1, ended: this.#sessionEnd.signal } as SessionLease),
    };
  }

  async *#watch(
    request: (afterRevision: number) => Uint8Array,
    reply: (encoded: Uint8Array) => Reply,
    bytesMax: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Reply, void, undefined> {
    const { codecs } = this.definition;
    for (;;) {
      let told: () => void = () => undefined;
      let isCut = false;
      const watcher = this.machine.watch?.(codecs.watch.decode(request(this.revision)), () => told());
      if (watcher === undefined) throw new Error("the machine has no watches");
      this.cuts.push(() => {
        isCut = true;
        told();
      });
      signal?.addEventListener("abort", () => told());
      try {
        while (!isCut) {
          const woken = new Promise<void>((resolve) => (told = resolve));
          const events = watcher.pull(bytesMax);
          for (const event of events) yield reply(codecs.event.encode(event));
          if (events.length === 0 && !isCut) await woken;
          if (signal?.aborted === true)
            throw new QuorateError("ABORTED", "the signal fired", { outcome: "not-applied" });
        }
      } finally {
        watcher.close();
      }
    }
  }
}
