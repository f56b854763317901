/** The state of the present `guardCall`, for the guards that report to it. */

/** The time of the entry that a log applies. It is the same on all replicas. */
export interface EntryTime {
  readonly dateMs: number;
  readonly logTimeMs: number;
  /** Whether the log has the rule `fixesSurroundings`. */
  readonly isUniform?: boolean;
  /** Whether the called function changes its state in place, so that a random source must throw at once. */
  readonly changesInPlace?: boolean;
}

interface Guards {
  /** Null outside of a guarded call. */
  time: EntryTime | null;
  /** How often guarded calls have read a clock, in total. */
  clockReads: number;
  clockReadsMax: number;
  /** Why the present call must fail; empty if it need not. */
  mistake: string;
  /** Within `shareReplacements`, it is `shared` until a call has replaced the globals. */
  platform: "plain" | "shared" | "replaced";
  /** Whether the running code gets UTC and en-US, whatever the process has. */
  isUniform?: boolean | undefined;
  /** Returns the arguments for `new Date` that mean in UTC what `values` mean in local time. */
  toUtcArguments?: (values: unknown[]) => unknown[];
  hasWrappedIntl?: boolean;
  /** See `prepareForMachines`. */
  runsMachines?: boolean;
  /** The buffers that were filled with random bytes before `runsMachines`. */
  pools?: Set<WeakRef<object>>;
}

/** A machine's file may import another copy of this package, so all copies share one object. */
export const guards: Guards = /* @__PURE__ */ shareGuards();

function shareGuards(): Guards {
  const shared = globalThis as unknown as Record<symbol, Guards | undefined>;
  return (shared[Symbol.for("quorate.guards")] ??= {
    time: null,
    clockReads: 0,
    clockReadsMax: 0,
    mistake: "",
    platform: "plain",
  });
}

/** Fails the present guarded call, if there is one, once its function has ended. `words` follow the function's name. */
export function noteMistake(words: string): void {
  if (guards.time !== null) guards.mistake ||= words;
}
