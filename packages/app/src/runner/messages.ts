/** What a node and its runner exchange, as tuples. Both are of one release, so nothing here is a promise. */
import type { Clock } from "@quorate/base";
import type { Ending } from "../run-records/run-record.ts";

/** The encoded state of a room, which is empty if it is absent. Null keeps the state that the slot has. */
export type SentState = Uint8Array | null;

/** `call` is a command of `quorate.app`; or a key, for a room that only needs its timer. */
export type Step = readonly [slot: number, state: SentState, call: Uint8Array | string, skipsTimer: boolean];

/** The calls of one command. Their changes are kept only if none of them fails. */
export type CallTask = readonly [
  kind: "call",
  deploy: number,
  dateMs: number | null,
  resultBytesMax: number,
  timerRetryMs: number,
  steps: readonly Step[],
  roomBytesMax: number,
  /** When the transaction began, if fast timers yield to its claim; otherwise null. */
  claimSinceMs: number | null,
];

/** `request` is the CBOR of an `AppQuery`, or of `{ shown }` for `AppCode.present`. Slot 0 keeps no state. */
export type ReadTask = readonly [
  kind: "read",
  slot: number,
  state: SentState,
  base: number,
  key: string,
  dateMs: number | null,
  request: Uint8Array,
];

export type Batch = readonly [
  kind: "run",
  tasks: readonly (CallTask | ReadTask)[],
  /** These slots are emptied after the tasks. */
  forgotten: readonly number[],
  /** No task begins after this time. */
  msMax: number,
  /** The indexes of the tasks that may take long or hang, in ascending order. Earlier answers do not wait for them. */
  longTasks: readonly number[],
];

export type ToRunner = readonly [kind: "load", code: string, firstStamp: number] | Batch;

/** A timer that was due. `failure` is empty unless it has thrown. */
export type Firing = readonly [step: number, record: Uint8Array, failure: string, isStillDue: boolean];

export type CallAnswer = readonly [
  firings: readonly Firing[],
  /** They end with the first call that has failed. */
  records: readonly Uint8Array[],
  hasChanged: boolean,
  /** For each step, what its slot has afterwards. */
  slots: readonly (readonly [base: number, weight: number])[],
];

/** `value` is CBOR, or a reason. */
export type ReadAnswer = readonly [ending: Ending, value: Uint8Array | string];

export type FromRunner =
  | readonly [kind: "loaded", manifest: string]
  | readonly [kind: "unloadable", reason: string]
  /** `micros` has the time of each task. With `isCutShort`, the rest of the batch has not run, and never will. */
  | readonly [
      kind: "answers",
      answers: readonly (CallAnswer | ReadAnswer)[],
      micros: readonly number[],
      isCutShort: boolean,
    ]
  /** What the code has written to `console`. The key is empty while it loads. */
  | readonly [kind: "log", key: string, text: string]
  /** A likely mistake of the code. Only stored bundles of 0.8.0 and earlier report one. */
  | readonly [kind: "warning", key: string, text: string];

/** Where in its work a runner is. */
export interface Place {
  /** Counts the tasks of the runner from 0; −1 while it loads. */
  readonly task: number;
  /** The index of a call in its task. */
  readonly step: number;
  /** Whether the timer of the call's room runs, and not the call itself. */
  readonly inTimer: boolean;
}

export interface RunnerEnd {
  /** Completes "the call was stopped, because". */
  readonly why: string;
  /** Null if nobody knows which call was running. */
  readonly place: Place | null;
  /** Whether the call alone is to blame. Earlier calls may have filled the memory, and anybody may kill a process. */
  readonly isCertain: boolean;
}

export interface RunnerLimits {
  /** The CPU time of one call. */
  readonly callMs: number;
  /** The CPU time for loading the bundle. */
  readonly loadMs: number;
  readonly bytesMax: number;
  /** Whether it takes the time to find the line at which it stops a call. */
  readonly findsLine: boolean;
}

export interface RunnerListener {
  received(frame: Uint8Array): void;
  /** Called about once a second during long work, to show that the process runs. */
  pulsed(): void;
  /** Called once, unless the process was closed before. */
  ended(end: RunnerEnd): void;
}

export interface RunnerProcess {
  send(frame: Uint8Array): void;
  close(): void;
}

/** The listener is called in later turns. */
export type StartRunner = (limits: RunnerLimits, listener: RunnerListener, clock: Clock) => RunnerProcess;
