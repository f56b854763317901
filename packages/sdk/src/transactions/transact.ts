import { argument, QuorateError } from "@quorate/base";
import {
  type Abort,
  type CallOptions,
  machineNameOf,
  mayPass,
  type PlannedCommand,
  READ_KEYS_MAX,
  type ReadCheck,
  type ReadOptions,
  type Span,
  type Transactional,
  type TransactionScope,
} from "@quorate/machine";
import { intersect, isOneKey, overlaps } from "@quorate/ranges";
import { misuse, participantOf, TRANSACT_ARGUMENTS } from "./arguments.ts";
import { abortError, Contest, type TransactionContext } from "./contest.ts";
import { requireFewParts, tryCommit } from "./try-commit.ts";

/** The argument of the function of `transact`. */
export interface Transaction {
  /** Returns a room or a keyspace whose reads are checked at the commit, and whose writes wait for it. */
  in<View>(target: Transactional<never, unknown, View>): View;
}

interface Read {
  readonly machine: string;
  readonly check: ReadCheck;
}

/** Implements `Quorate.transact`. */
export async function transact<T>(
  context: TransactionContext,
  run: (transaction: Transaction) => T | Promise<T>,
  options: CallOptions = {},
): Promise<T> {
  argument.checkArguments("transact", TRANSACT_ARGUMENTS, [run, options]);
  const contest = new Contest(context, options);
  try {
    for (;;) {
      const scope = new Scope(contest);
      const [ended] = await Promise.allSettled([
        (async () => run({ in: (target) => participantOf(context, "tx.in", target).view(scope) }))(),
      ]);
      await scope.close();
      const abort = ended.status === "fulfilled" ? await scope.commit() : await scope.explain(ended.reason);
      if (abort === null && ended.status === "fulfilled") return ended.value;
      if (abort === null) throw (ended as PromiseRejectedResult).reason;
      if (!mayPass(abort)) throw abortError(abort);
      await contest.pauseAfter(abort);
    }
  } finally {
    contest.end();
  }
}

class Scope implements TransactionScope {
  readonly #contest: Contest;
  readonly #reads: Read[] = [];
  readonly #writes: PlannedCommand<unknown>[] = [];
  readonly #pending: Promise<unknown>[] = [];
  #keysRead = 0;
  #isClosed = false;

  constructor(contest: Contest) {
    this.#contest = contest;
  }

  read<T>(
    machine: string,
    span: Span,
    run: (options: ReadOptions) => Promise<{ readonly value: T; readonly checks: readonly ReadCheck[] }>,
  ): Promise<T> {
    const reading = (async (): Promise<T> => {
      this.#requireOpen();
      if (this.#writes.some((write) => machineNameOf(write.address) === machine && overlaps(write.span, span)))
        throw misuse(
          "transact: the transaction reads a key that it has written, and would not see that write. Read first.",
        );
      await this.#claim(machine, span);
      const { value, checks } = await run({ ...this.#contest.remaining(), level: "linearizable" });
      for (const check of checks) this.#addRead({ machine, check });
      return value;
    })();
    this.#pending.push(reading);
    return reading;
  }

  write(command: PlannedCommand<unknown>): void {
    this.#requireOpen();
    this.#writes.push(command);
    requireFewParts(this.#reads.length + this.#writes.length);
  }

  /** Waits for the reads that the function has left behind. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#pending);
  }

  /** Reads come first, so that a refusal counts only if they hold. */
  async commit(): Promise<Abort | null> {
    if (this.#writes.length === 0) return this.#checkReads();
    const { abort } = await tryCommit(this.#contest, [...this.#reads, ...this.#writes.map((command) => ({ command }))]);
    if (abort === undefined) return null;
    return { ...abort, part: Math.max(0, abort.part - this.#reads.length) };
  }

  /** Returns a conflict if the function may have thrown because its reads were inconsistent. */
  explain(thrown: unknown): Promise<Abort | null> {
    const isOfCall =
      thrown instanceof QuorateError && ["ABORTED", "CLOSED", "DEADLINE", "TOO_LARGE"].includes(thrown.code);
    return isOfCall ? Promise.resolve(null) : this.#checkReads();
  }

  async #checkReads(): Promise<Abort | null> {
    if (this.#reads.length < 2) return null;
    const checks = this.#divideReads().map((reads) => tryCommit(this.#contest, reads));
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
      byGroup.set(group, [...(byGroup.get(group) ?? []), read]);
    }
    return [...byGroup.values()];
  }

  /** Keeps single calls from overtaking this transaction again (rule 38). */
  async #claim(machine: string, span: Span): Promise<void> {
    const contest = this.#contest;
    const { claimant } = contest;
    if (claimant === null) return;
    const ranges = await contest.router.owners(machine, span, contest.remaining());
    await Promise.all(
      ranges.map((range) =>
        contest.send(range.group, { kind: "claim", claimant, spans: [{ machine, span: intersect(range, span) }] }),
      ),
    ).catch(throwNotApplied);
  }

  #addRead(read: Read): void {
    if (read.check.span.from >= read.check.span.end) return;
    this.#reads.push(read);
    this.#keysRead += read.check.keys;
    requireFewParts(this.#reads.length + this.#writes.length);
    if (this.#keysRead <= READ_KEYS_MAX) return;
    const message = `The transaction has read more than ${READ_KEYS_MAX} keys, so it was not sent. Split it.`;
    throw new QuorateError("TOO_LARGE", "not-applied", message, { keys: this.#keysRead, keysMax: READ_KEYS_MAX });
  }

  #requireOpen(): void {
    if (this.#isClosed)
      throw misuse("transact: its function has returned, so the transaction cannot be used any more.");
  }
}

/** Whatever became of a claim or a check, the writes of the transaction were not applied. */
function throwNotApplied(error: unknown): never {
  throw error instanceof QuorateError
    ? new QuorateError(error.code, "not-applied", error.message, error.detail, null, error)
    : error;
}
