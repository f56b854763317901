import { QuorateError } from "@quorate/base";
import { type MachineAccess, mayPass, READ_KEYS_MAX } from "@quorate/keyed";
import {
  type CallOptions,
  machineNameOf,
  type PlannedCommand,
  type ReadCheck,
  type ReadOptions,
  type Span,
  type Transactional,
  type TransactionScope,
} from "@quorate/machine";
import { isOneKey, overlaps } from "@quorate/ranges";
import { misuse, participantOf } from "./arguments.ts";
import { Contest, type TransactionContext } from "./contest.ts";
import { abortError, throwNotApplied, type TryAbort } from "./errors.ts";
import { accessOf, requireFewParts, tryCommit } from "./try-commit.ts";

const MISSING_AWAIT =
  "transact: its function returned while a read was still open, so its writes may be incomplete. Await every read. " +
  "forEach does not wait for an async callback: use for…of or Promise.all.";

/** Lets the function run again, without counting a conflict. */
const FALLBACK: TryAbort = { cause: "moved", part: 0, reason: "a group has declined an append", suspects: [] };

interface Targets {
  /** Returns a room or a keyspace whose reads are checked at the commit, and whose writes wait for it. */
  readonly in: <View>(target: Transactional<never, unknown, View>) => View;
}

/** What the views of a run get as their `TransactionScope`. */
export interface RunScope extends TransactionScope {
  readonly run: TransactionRun;
  readonly contest: Pick<Contest, "mayShare" | "remaining">;
}

/** One run of the function of a transaction. */
export interface TransactionRun extends Targets {
  /**
   * Returns what this run keeps under `name`, and creates it if need be. After the function has returned, `flush` may
   * still read and write through its own `Targets` or scope.
   */
  buffer<T>(name: string, create: () => T, flush: Flush<T>): T;
  /** Must be called at each use of a buffer, so that a missing `await` is noticed. */
  noteUse(): void;
  /** Resolves once this run has committed or failed. */
  readonly ended: Promise<void>;
}

type Flush<T> = (buffered: T, last: Targets, scope: RunScope) => Promise<void>;

export type Transact = <T>(run: (transaction: TransactionRun) => T | Promise<T>, options: CallOptions) => Promise<T>;

interface Buffer {
  readonly content: unknown;
  flush(last: Targets, scope: RunScope): Promise<void>;
}

interface Read {
  readonly machine: string;
  readonly check: ReadCheck;
}

/** Runs `run` until its reads hold at the commit. */
export async function transact<T>(
  context: TransactionContext,
  run: (transaction: TransactionRun) => T | Promise<T>,
  options: CallOptions,
): Promise<T> {
  const contest = new Contest(context, options);
  return contest.run(async () => {
    for (let claimed: readonly MachineAccess[] | null = null; ;) {
      const scope: Scope = new Scope(context, contest, claimed);
      const { ended, abort } = await scope.attempt(() => run(scope));
      if (abort === null && ended.status === "fulfilled") return ended.value;
      if (abort === null) throw (ended as PromiseRejectedResult).reason;
      if (!mayPass(abort)) throw abortError(abort);
      await contest.awaitRetry(abort, scope.accesses, false, scope.sharedAccesses);
      if (contest.claim.claimant !== null) claimed = scope.accesses;
    }
  });
}

class Scope implements TransactionRun {
  /** The spans that the function has tried to read or write, apart from those of shared commands. */
  readonly accesses: MachineAccess[] = [];
  readonly in: Targets["in"];
  readonly #context: TransactionContext;
  readonly #contest: Contest;
  readonly #buffers = new Map<string, Buffer>();
  /** The spans that were claimed for this run; null before the first conflict. */
  readonly #claimed: readonly MachineAccess[] | null;
  readonly #reads: Read[] = [];
  readonly #writes: PlannedCommand<unknown>[] = [];
  readonly #openReads = new Set<Promise<unknown>>();
  #keysRead = 0;
  readonly #end = Promise.withResolvers<void>();
  readonly ended: Promise<void> = this.#end.promise;
  /**
   * In `left-behind`, the function has returned before its callbacks. The transaction fails, but they may go on:
   * nobody would catch their errors.
   */
  #state: "open" | "returned" | "left-behind" | "closed" = "open";

  constructor(context: TransactionContext, contest: Contest, claimed: readonly MachineAccess[] | null) {
    this.#context = context;
    this.#contest = contest;
    this.in = this.#createTargets(this.#createScope(() => this.noteUse())).in;
    this.#claimed = claimed;
  }

  get sharedAccesses(): readonly MachineAccess[] {
    return this.#writes.filter(({ shared }) => shared !== undefined).map(accessOf);
  }

  /** Runs the function, and tries to commit. */
  async attempt<T>(
    run: () => T | Promise<T>,
  ): Promise<{ readonly ended: PromiseSettledResult<T>; readonly abort: TryAbort | null }> {
    try {
      const ended = await this.run(run);
      return { ended, abort: ended.status === "fulfilled" ? await this.commit() : await this.explain(ended.reason) };
    } finally {
      this.#end.resolve();
    }
  }

  /** Throws if the function has returned too early. */
  async run<T>(run: () => T | Promise<T>): Promise<PromiseSettledResult<T>> {
    try {
      const value = await this.#contest.runFunction(run);
      this.#state = this.#openReads.size > 0 ? "left-behind" : "returned";
      // A callback whose read has ended in this turn may not have continued yet.
      if (this.#reads.length + this.#buffers.size > 0)
        await new Promise<void>((resolve) => this.#contest.clock.endOfTurn(resolve));
      if (this.#state === "returned") {
        this.#state = "closed";
        if (this.#buffers.size > 0) await this.#contest.runFunction(() => this.#flush());
        return { status: "fulfilled", value };
      }
    } catch (reason) {
      this.#state = "closed";
      const failed = (await Promise.allSettled(this.#openReads)).find(({ status }) => status === "rejected");
      // If the time ran out during a read, its error tells why.
      const isLate = reason instanceof QuorateError && reason.code === "DEADLINE";
      return isLate && failed?.status === "rejected" ? failed : { status: "rejected", reason };
    }
    await Promise.allSettled(this.#openReads);
    throw misuse(MISSING_AWAIT);
  }

  buffer<T>(name: string, create: () => T, flush: Flush<T>): T {
    if (!this.#buffers.has(name)) {
      const content = create();
      this.#buffers.set(name, { content, flush: (last, scope) => flush(content, last, scope) });
    }
    return this.#buffers.get(name)!.content as T;
  }

  noteUse(): void {
    if (this.#state === "closed")
      throw misuse(
        "transact: this run of its function has ended, so tx cannot be used any more. Await all that uses tx.",
      );
    if (this.#state === "returned") this.#state = "left-behind";
  }

  #createScope(noteUse: () => void): RunScope {
    return {
      run: this,
      contest: this.#contest,
      read: (machine, span, run) => this.#read(noteUse, machine, span, run),
      write: (command) => (noteUse(), this.#write(command)),
    };
  }

  #createTargets(scope: RunScope): Targets {
    return { in: (target) => participantOf(this.#context, "tx.in", target).view(scope) };
  }

  async #flush(): Promise<void> {
    const scope = this.#createScope(() => undefined);
    const last = this.#createTargets(scope);
    await Promise.all([...this.#buffers.values()].map((buffer) => buffer.flush(last, scope)));
  }

  #read<T>(
    noteUse: () => void,
    machine: string,
    span: Span,
    run: (options: ReadOptions) => Promise<{ readonly value: T; readonly checks: readonly ReadCheck[] }>,
  ): Promise<T> {
    const reading = (async (): Promise<T> => {
      noteUse();
      this.accesses.push({ machine, span, writes: false });
      if (this.#writes.some((write) => machineNameOf(write.address) === machine && shareKeys(write.span, span)))
        throw misuse(
          "transact: the transaction reads a key that it has written, and would not see that write. Read first.",
        );
      if (this.#lacksClaim(machine, span)) await this.#contest.claim.extend({ machine, span, writes: false });
      const { value, checks } = await run({ ...this.#contest.remaining(), level: "linearizable" });
      for (const check of checks) this.#addRead({ machine, check });
      return value;
    })();
    this.#openReads.add(reading);
    const forget = (): boolean => this.#openReads.delete(reading);
    reading.then(forget, forget);
    return reading;
  }

  #write(command: PlannedCommand<unknown>): void {
    if (command.shared === undefined) this.accesses.push(accessOf(command));
    this.#writes.push(command);
    requireFewParts(this.#reads.length + this.#writes.length);
  }

  /** Reads come first, so that a refusal counts only if they hold. */
  async commit(): Promise<TryAbort | null> {
    if (this.#writes.length === 0) return this.#checkReads();
    const steps = [...this.#reads, ...this.#writes.map((command) => ({ command }))];
    const { abort } = await tryCommit(this.#contest, steps, false);
    if (abort === undefined) return null;
    const part = Math.max(0, abort.part - this.#reads.length);
    if (mayPass(abort) || this.#writes[part]!.shared?.needsFallback(abortError(abort)) !== true)
      return { ...abort, part };
    this.#contest.mayShare = false;
    return FALLBACK;
  }

  /** Returns a conflict if the function may have thrown because its reads were inconsistent. */
  explain(thrown: unknown): Promise<TryAbort | null> {
    const isOfCall =
      thrown instanceof QuorateError && ["ABORTED", "CLOSED", "DEADLINE", "TOO_LARGE"].includes(thrown.code);
    return isOfCall ? Promise.resolve(null) : this.#checkReads();
  }

  async #checkReads(): Promise<TryAbort | null> {
    if (this.#reads.length < 2) return null;
    const checks = this.#divideReads().map((reads) => tryCommit(this.#contest, reads, false));
    const tried = await Promise.all(checks).catch(throwNotApplied);
    return tried.find(({ abort }) => abort !== undefined)?.abort ?? null;
  }

  /**
   * If an existing key passes its check, it has not changed since its read. So all such reads held when the
   * last one ended, and the groups need no common commit. Any other span may have gained a key and lost it.
   */
  #divideReads(): readonly (readonly Read[])[] {
    if (!this.#reads.every(({ check }) => check.keys === 1 && isOneKey(check.span))) return [this.#reads];
    const byGroup = new Map<number | undefined, Read[]>();
    for (const read of this.#reads) {
      const group = this.#contest.router.find(read.machine, read.check.span.from)?.group;
      byGroup.getOrInsert(group, []).push(read);
    }
    return [...byGroup.values()];
  }

  /** After a conflict, each read needs a claim, so that others cannot overtake the transaction again (rule 38). */
  #lacksClaim(machine: string, { from, end }: Span): boolean {
    const covers = (each: MachineAccess): boolean =>
      each.machine === machine && each.span.from <= from && end <= each.span.end;
    return this.#claimed !== null && !this.#claimed.some(covers);
  }

  #addRead(read: Read): void {
    if (read.check.span.from >= read.check.span.end) return;
    this.#reads.push(read);
    this.#keysRead += read.check.keys;
    requireFewParts(this.#reads.length + this.#writes.length);
    if (this.#keysRead <= READ_KEYS_MAX) return;
    const message = `The transaction has read more than ${READ_KEYS_MAX} keys, so it was not sent. Split it.`;
    throw new QuorateError("TOO_LARGE", message, {
      outcome: "not-applied",
      detail: { keys: this.#keysRead, keysMax: READ_KEYS_MAX },
    });
  }
}

/** `overlaps` alone is also true for an empty span that lies within the other. */
function shareKeys(one: Span, other: Span): boolean {
  return one.from < one.end && other.from < other.end && overlaps(one, other);
}
