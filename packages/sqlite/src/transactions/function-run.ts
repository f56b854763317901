/**
 * Tells whether the running code belongs to the function of a transaction or a migration, by its asynchronous context.
 *
 * A write through `db` from there is refused: it would stay if the transaction failed, repeat with the function, or wait
 * for the lock that the function holds. A nested transaction that only reads borrows that lock.
 *
 * Invariant: only calls that are made while the function runs belong to it. Later ones, and those of other callers, queue.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { QuorateError, sharedInRelease } from "@quorate/base";

/** The writer that runs a user's function. */
export interface Lender {
  readonly hasLock: boolean;
  /** Tells the runs of different replicas apart. */
  readonly host: object;
  lock(): Promise<void>;
}

/** Ties an asynchronous context to a run. */
export interface Mark {
  run: FunctionRun | undefined;
}

/** Those that have led to the running code, the innermost first. */
const marks = /* @__PURE__ */ sharedInRelease("sqlite.functionRuns", new AsyncLocalStorage<readonly Mark[]>());

function openMarks(): Mark[] {
  return marks.getStore()?.filter(({ run }) => run?.isOpen === true) ?? [];
}

export function enclosingRuns(host: object): FunctionRun[] {
  return openMarks().flatMap(({ run }) => (run?.lender.host === host ? [run] : []));
}

/** For an ORM that calls the user's function itself, later in the present context. It sets the run once that has begun. */
export function markCaller(): Mark {
  const mark: Mark = { run: undefined };
  marks.enterWith([mark, ...openMarks()]);
  return mark;
}

export function writeOutsideTransaction(): QuorateError {
  const message =
    "The write comes from within a transaction or a migration, but does not use its handle, so it would stay if that failed. Write through tx, and pass tx to your helpers. Or write after the transaction.";
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

/** One run of a user's function. */
export class FunctionRun {
  readonly lender: Lender;
  isOpen = true;

  constructor(lender: Lender) {
    this.lender = lender;
  }

  /** It returns the function's own promise, so that the caller learns of its end before any unawaited statement runs. */
  call<T>(work: () => T | PromiseLike<T>): Promise<T> {
    const close = (): void => void (this.isOpen = false);
    try {
      const result = marks.run([{ run: this }, ...openMarks()], () => Promise.resolve(work()));
      result.then(close, close);
      return result;
    } catch (error) {
      close();
      throw error;
    }
  }
}
