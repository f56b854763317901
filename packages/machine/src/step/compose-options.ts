import { argument, type RequestId } from "@quorate/base";
import type { CallTracer, MachineCall } from "../contract/machine-calls.ts";
import { SESSION_LIMITS, type SessionLimits } from "../session/limits.ts";

/**
 * Reports that a machine threw. If it threw while a batch was applied, all fields except `error`
 * are the same on every replica.
 */
export interface MachineFault {
  readonly machine: string;
  readonly during: MachineCall["during"] | "watch" | "image" | "history";
  /** The key of a keyed machine, if the fault concerns one. */
  readonly key?: string;
  readonly revision: number;
  /** The request that was being applied if `during` is `apply`; otherwise null. */
  readonly request: RequestId | null;
  /** The value that the machine threw. */
  readonly error: unknown;
}

/** Called when `machine` threw outside of `apply`, for instance in a query. */
export type OnMachineFault = (machine: string, during: MachineFault["during"], error: unknown) => void;

/** Options of `compose`. */
export interface ComposeOptions {
  /**
   * The group that has this log. It appears in errors, and in `skippedRequests`. The default is 1.
   */
  readonly group?: number;
  /**
   * A random integer below 2^53 that clients do not know, and that may differ between replicas. Without it, a client
   * can choose idempotency keys that collide in the hash index, which slows the log down. No result depends on it.
   */
  readonly seed?: number;
  /**
   * Limits of the session table. Each has a default. They affect what the log does, so
   * they must be the same on every replica of the group, and must never change.
   */
  readonly limits?: Partial<SessionLimits>;
  /**
   * Called after every fault, for counters and reports. It must not use the object that `compose`
   * returned. By default, faults are not reported.
   */
  readonly onFault?: (fault: MachineFault) => void;
  /**
   * Requests to skip: each gets the result `MACHINE_FAULT`, and no machine applies it. Requests of
   * other groups have no effect. The default is none.
   *
   * Nothing checks this list: it must be the same on every node, and contain only requests that no
   * replica has applied. `ReplicaOptions.skippedSteps` is safer.
   */
  readonly skippedRequests?: readonly RequestId[];
  /**
   * Names of machines that must not be added to this log. If a stored log has them already,
   * they stay. The default is none.
   */
  readonly onlyIfPresent?: readonly string[];
  /**
   * Names of the machines whose states the replicas compare within seconds of a change. They
   * compare the others after checkpoints. The default is none.
   */
  readonly auditedOften?: readonly string[];
  /** Learns of each call of a machine. The default is none. */
  readonly tracer?: CallTracer;
  /** Called within a step, or after a restore, if transactions or moves are unfinished. It must only set a flag. */
  readonly onUnfinished?: () => void;
  /** Called within a step that evicts sessions (see `SessionLimits`). It must not throw, or use the machines. */
  readonly onEvicted?: (sessions: readonly number[]) => void;
}

/** Checks the options of `compose`. `sessionLimits` checks the values of the limits. */
export function checkComposeOptions(value: unknown): string {
  const { anything, callback, fields, listOf, options, text, wholeNumber } = argument;
  const rules: Record<keyof ComposeOptions, argument.ArgumentRule> = {
    group: wholeNumber(0),
    seed: wholeNumber(0),
    limits: options(Object.fromEntries(Object.keys(SESSION_LIMITS).map((name) => [name, anything]))),
    onFault: callback,
    skippedRequests: listOf(fields({ session: wholeNumber(0), number: wholeNumber(0) })),
    onlyIfPresent: listOf(text()),
    auditedOften: listOf(text()),
    tracer: fields({}),
    onUnfinished: callback,
    onEvicted: callback,
  };
  return options(rules)(value);
}

/** The options of `compose` that are not about limits, with defaults filled in. */
export interface ComposeSettings {
  readonly group: number;
  readonly seed: number;
  readonly auditedOften: ReadonlySet<string>;
  readonly tracer: CallTracer | null;
  readonly onUnfinished: () => void;
  readonly onEvicted: (sessions: readonly number[]) => void;
  readonly onFault: (fault: MachineFault) => void;
  readonly onlyIfPresent: readonly string[];
  /** Returns whether `request` is one of `skippedRequests`. Null if there are none. */
  readonly isSkipped: ((request: RequestId) => boolean) | null;
  /** Adds the group to the id of a request in this log. */
  identify(request: RequestId): RequestId;
}

export function composeSettings(options: ComposeOptions): ComposeSettings {
  const { group = 1, onFault = () => {}, skippedRequests = [], onlyIfPresent = [] } = options;
  const skipped = skippedRequests.filter((request) => (request.group ?? 1) === group);
  return {
    group,
    seed: options.seed ?? 0,
    auditedOften: new Set(options.auditedOften),
    tracer: options.tracer ?? null,
    onUnfinished: options.onUnfinished ?? (() => undefined),
    onEvicted: options.onEvicted ?? (() => undefined),
    onFault,
    onlyIfPresent,
    isSkipped:
      skipped.length === 0
        ? null
        : ({ session, number }) => skipped.some((each) => each.session === session && each.number === number),
    identify: (request) => (group === 1 ? request : { ...request, group }),
  };
}
