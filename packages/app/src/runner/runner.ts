import { type Clock, decodeTuple, encodeTuple } from "@quorate/base";
import type { Manifest } from "../runtime/contract.ts";
import type {
  CallAnswer,
  CallTask,
  FromRunner,
  ReadAnswer,
  ReadTask,
  RunnerEnd,
  RunnerLimits,
  RunnerProcess,
  StartRunner,
  ToRunner,
} from "./messages.ts";

/** A batch ends with the task that brings it to this size. */
const BATCH_BYTES = 2 << 20;

/** Why a task has no answer. */
export type Loss =
  /** Another task has ended the runner. */
  | { readonly kind: "bystander" }
  /** It has, or may have. `step` is as in `Place`. */
  | ({ readonly kind: "stopped"; readonly step: number } & Omit<RunnerEnd, "place">)
  /** The bundle does not load, or the task has waited too long. */
  | { readonly kind: "unavailable"; readonly why: string };

export interface Task {
  /** It is read once, when the task is sent. */
  readonly message: CallTask | ReadTask;
  /** @param tookMs - since its batch was sent. */
  answered(answer: CallAnswer | ReadAnswer, tookMs: number): void;
  lost(loss: Loss): void;
}

export interface RunnerOptions {
  readonly code: string;
  readonly start: StartRunner;
  readonly clock: Clock;
  readonly limits: RunnerLimits;
  readonly firstStamp: number;
  /** If set, tasks run one at a time, so that each death has a name, and wait at most so many milliseconds. */
  readonly waitMsMax?: number | undefined;
  readonly onLog: (key: string, text: string) => void;
  /** Called unless it was closed, or has never loaded. */
  readonly onLost?: (why: string) => void;
}

/** One process with one bundle, as its parent sees it. It answers tasks in their order, until it ends. */
export class Runner {
  /** Resolves with the manifest, or with the reason why the bundle does not load. */
  readonly loaded: Promise<Manifest | string>;
  /** Empty unless it has ended without loading the bundle. */
  failure = "";
  isEnded = false;
  usedMs: number;
  /** What `add` was told since the queue was last empty. */
  queuedBytes = 0;
  readonly #options: RunnerOptions;
  readonly #process: RunnerProcess;
  #onLoaded: ((result: Manifest | string) => void) | null = null;
  #queued: (readonly [task: Task, sinceMs: number])[] = [];
  #forgotten: number[] = [];
  /** The batch under way, how many of its tasks are answered, and the number of its first task. */
  #sent: readonly Task[] = [];
  #answered = 0;
  #firstNumber = 0;
  #sentMs = 0;

  constructor(options: RunnerOptions) {
    const { start, limits, clock, code, firstStamp } = options;
    this.#options = options;
    this.usedMs = clock.nowMs();
    this.loaded = new Promise((resolve) => (this.#onLoaded = resolve));
    const received = (frame: Uint8Array): void => this.#receive(decodeTuple(frame) as FromRunner);
    this.#process = start(limits, { received, ended: (end) => this.#noteEnd(end) }, clock);
    this.#send(["load", code, firstStamp]);
  }

  get isIdle(): boolean {
    return this.#queued.length === 0 && this.#answered === this.#sent.length && this.#onLoaded === null;
  }

  /** Must not be called once it has ended. `flush` sends the task. */
  add(task: Task, nowMs: number, bytes: number = 0): void {
    this.queuedBytes += bytes;
    this.#queued.push([task, nowMs]);
  }

  /** Empties a slot after the tasks that it has got so far. */
  forget(slot: number): void {
    if (!this.isEnded) this.#forgotten.push(slot);
  }

  /** Sends the next batch, unless one is under way. */
  flush(): void {
    if (this.#queued.length === 0 || this.#onLoaded !== null || this.#answered < this.#sent.length) return;
    const { clock, waitMsMax } = this.#options;
    const nowMs = (this.usedMs = clock.nowMs());
    const inTime = this.#queued.findIndex(([, sinceMs]) => nowMs - sinceMs <= (waitMsMax ?? Infinity));
    const late = this.#queued.splice(0, inTime < 0 ? Infinity : inTime);
    const messages: Task["message"][] = [];
    const countMax = Math.min(this.#queued.length, waitMsMax === undefined ? Infinity : 1);
    for (let bytes = 0; messages.length < countMax && bytes < BATCH_BYTES; bytes += sizeOf(messages.at(-1)!))
      messages.push(this.#queued[messages.length]![0].message);
    const tasks = this.#queued.splice(0, messages.length).map(([task]) => task);
    if (this.#queued.length === 0) this.queuedBytes = 0;
    this.#firstNumber += this.#sent.length;
    [this.#sent, this.#answered, this.#sentMs] = [tasks, 0, nowMs];
    const forgotten = this.#queued.length === 0 ? this.#forgotten.splice(0) : [];
    this.#send(["run", messages, forgotten]);
    for (const [task] of late) task.lost({ kind: "unavailable", why: "too many slow calls are waiting" });
  }

  close(): void {
    this.#fail("its runner was closed");
  }

  #send(message: ToRunner): void {
    this.#process.send(encodeTuple(message));
  }

  #receive(message: FromRunner): void {
    if (this.isEnded) return;
    if (message[0] === "log") return this.#options.onLog(message[1], message[2]);
    if (message[0] === "unloadable") return this.#fail(message[1]);
    if (message[0] === "loaded") {
      this.#onLoaded!(JSON.parse(message[1]) as Manifest);
      this.#onLoaded = null;
    } else {
      const tookMs = this.#options.clock.nowMs() - this.#sentMs;
      for (const answer of message[1]) this.#sent[this.#answered++]!.answered(answer, tookMs);
    }
    this.flush();
  }

  #noteEnd({ why, place, isCertain }: RunnerEnd): void {
    if (this.#onLoaded !== null) return this.#fail(`it was stopped, because ${why}`);
    if (this.isEnded) return;
    this.#options.onLost?.(why);
    const [first, unanswered] = [this.#firstNumber + this.#answered, this.#sent.length - this.#answered];
    for (const [index, task] of this.#end().entries()) {
      const isSuspect = place === null ? index < unanswered : place.task === first + index;
      task.lost(isSuspect ? { kind: "stopped", step: place?.step ?? 0, why, isCertain } : { kind: "bystander" });
    }
  }

  #fail(why: string): void {
    if (this.isEnded) return;
    if (this.#onLoaded !== null) this.failure = why;
    this.#onLoaded?.(why);
    this.#onLoaded = null;
    for (const task of this.#end()) task.lost({ kind: "unavailable", why });
  }

  /** Returns the tasks without an answer. */
  #end(): readonly Task[] {
    const tasks = [...this.#sent.slice(this.#answered), ...this.#queued.map(([task]) => task)];
    [this.isEnded, this.#sent, this.#answered, this.#queued] = [true, [], 0, []];
    this.usedMs = this.#options.clock.nowMs();
    this.#process.close();
    return tasks;
  }
}

function sizeOf(message: Task["message"]): number {
  if (message[0] === "read") return (message[2]?.length ?? 0) + message[6].length;
  return message[5].reduce((sum, [, state, call]) => sum + (state?.length ?? 0) + call.length, 0);
}
