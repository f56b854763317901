import { type Clock, decodeTuple, encodeTuple, Knob } from "@quorate/base";
import type { Manifest } from "../runtime/contract.ts";
import type {
  CallAnswer,
  CallTask,
  FromRunner,
  Place,
  ReadAnswer,
  ReadTask,
  RunnerEnd,
  RunnerLimits,
  RunnerProcess,
  StartRunner,
  ToRunner,
} from "./messages.ts";
import { FLUSH_MS } from "./run-tasks.ts";

/** A batch ends with the task that brings it to this size. */
const BATCH_BYTES = 2 << 20;
/** A runner hands back the rest of a batch that has taken this much longer than expected (deploy rule 27). */
const OVERRUN_MS = new Knob("app.overrunMs", 100);

/** Why a task has no answer. */
export type Loss =
  /** Another task has ended the runner, or its process stood still. */
  | { readonly kind: "bystander" }
  /** The tasks before it took too long. The runner lives on, and has begun neither this task nor any later one. */
  | { readonly kind: "handed-back" }
  /** This task has ended the runner, or may have. */
  | ({ readonly kind: "stopped" } & Omit<Place, "task"> & Omit<RunnerEnd, "place">)
  /** The bundle does not load, or the runner was closed. */
  | { readonly kind: "unavailable"; readonly why: string };

export interface Task {
  /** It is read once, when the task is sent. */
  readonly message: CallTask | ReadTask;
  readonly expectedMs: number;
  /** @param tookMs - the time of this task alone. */
  answered(answer: CallAnswer | ReadAnswer, tookMs: number): void;
  lost(loss: Loss): void;
}

export interface RunnerOptions {
  readonly code: string;
  readonly start: StartRunner;
  readonly clock: Clock;
  readonly limits: RunnerLimits;
  readonly firstStamp: number;
  /** If set, tasks run one at a time, so that each death has a name. */
  readonly runsAlone?: boolean;
  readonly onLog: (key: string, text: string, kind: "log" | "warning") => void;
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
  /** Counts the frames and pulses of the process. */
  signsOfLife = 0;
  readonly #options: RunnerOptions;
  readonly #process: RunnerProcess;
  #onLoaded: ((result: Manifest | string) => void) | null = null;
  #queued: Task[] = [];
  #forgotten: number[] = [];
  /** The batch under way, how many of its tasks are answered, and the number of its first task. */
  #sent: readonly Task[] = [];
  #answered = 0;
  #firstNumber = 0;

  constructor(options: RunnerOptions) {
    const { start, limits, clock, code, firstStamp } = options;
    this.#options = options;
    this.usedMs = clock.nowMs();
    this.loaded = new Promise((resolve) => (this.#onLoaded = resolve));
    const received = (frame: Uint8Array): void => this.#receive(decodeTuple(frame) as FromRunner);
    const pulsed = (): void => {
      this.signsOfLife++;
    };
    this.#process = start(limits, { received, pulsed, ended: (end) => this.#noteEnd(end) }, clock);
    this.#send(["load", code, firstStamp]);
  }

  get isIdle(): boolean {
    return this.#queued.length === 0 && this.#answered === this.#sent.length && this.#onLoaded === null;
  }

  get isLoading(): boolean {
    return this.#onLoaded !== null;
  }

  get callMsMax(): number {
    return this.#options.limits.callMs;
  }

  /** Must not be called once it has ended. `flush` sends the task. */
  add(task: Task, bytes: number = 0): void {
    this.queuedBytes += bytes;
    this.#queued.push(task);
  }

  /** Empties a slot after the tasks that it has got so far. */
  forget(slot: number): void {
    if (!this.isEnded) this.#forgotten.push(slot);
  }

  /** Sends the next batch, unless one is under way. */
  flush(): void {
    if (this.#queued.length === 0 || this.#onLoaded !== null || this.#answered < this.#sent.length) return;
    const { clock, runsAlone = false } = this.#options;
    this.usedMs = clock.nowMs();
    const messages: Task["message"][] = [];
    const countMax = runsAlone ? 1 : this.#queued.length;
    let bytes = 0;
    while (messages.length < countMax && bytes < BATCH_BYTES) {
      const { message } = this.#queued[messages.length]!;
      messages.push(message);
      bytes += sizeOf(message);
    }
    const tasks = this.#queued.splice(0, messages.length);
    if (this.#queued.length === 0) this.queuedBytes = 0;
    this.#firstNumber += this.#sent.length;
    this.#sent = tasks;
    this.#answered = 0;
    const forgotten = this.#queued.length === 0 ? this.#forgotten.splice(0) : [];
    let msMax = OVERRUN_MS.value;
    const longTasks: number[] = [];
    for (let index = 0; index < tasks.length; index++) {
      msMax += tasks[index]!.expectedMs;
      if (tasks[index]!.expectedMs > FLUSH_MS) longTasks.push(index);
    }
    this.#send(["run", messages, forgotten, msMax, longTasks]);
  }

  close(): void {
    this.#fail("its runner was closed");
  }

  /** Ends a runner without blaming any of its tasks. Must not be called once it has ended. */
  abandon(why: string): void {
    if (this.isLoading) return this.#fail(`its runner was stopped, because ${why}`);
    this.#options.onLost?.(why);
    for (const task of this.#end()) task.lost({ kind: "bystander" });
  }

  #send(message: ToRunner): void {
    this.#process.send(encodeTuple(message));
  }

  #receive(message: FromRunner): void {
    if (this.isEnded) return;
    this.signsOfLife++;
    if (message[0] === "log" || message[0] === "warning")
      return this.#options.onLog(message[1], message[2], message[0]);
    if (message[0] === "unloadable") return this.#fail(message[1]);
    if (message[0] === "loaded") {
      this.#onLoaded!(JSON.parse(message[1]) as Manifest);
      this.#onLoaded = null;
    } else {
      const [, answers, micros, isCutShort] = message;
      for (let index = 0; index < answers.length; index++)
        this.#sent[this.#answered++]!.answered(answers[index]!, micros[index]! / 1_000);
      if (isCutShort) this.#handBack();
    }
    this.flush();
  }

  /** The queued tasks go back too, because they may rely on states that the others should have brought. */
  #handBack(): void {
    const tasks = [...this.#sent.slice(this.#answered), ...this.#queued];
    this.#answered = this.#sent.length;
    this.#queued = [];
    this.queuedBytes = 0;
    this.#options.clock.reached?.("batch-cut-short");
    for (const task of tasks) task.lost({ kind: "handed-back" });
  }

  #noteEnd({ why, place, isCertain }: RunnerEnd): void {
    if (this.#onLoaded !== null) return this.#fail(`it was stopped, because ${why}`);
    if (this.isEnded) return;
    this.#options.onLost?.(why);
    const first = this.#firstNumber + this.#answered;
    const unanswered = this.#sent.length - this.#answered;
    const { step, inTimer } = place ?? { step: 0, inTimer: false };
    for (const [index, task] of this.#end().entries()) {
      const isSuspect = place === null ? index < unanswered : place.task === first + index;
      task.lost(isSuspect ? { kind: "stopped", step, inTimer, why, isCertain } : { kind: "bystander" });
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
    const tasks = [...this.#sent.slice(this.#answered), ...this.#queued];
    this.isEnded = true;
    this.#sent = [];
    this.#answered = 0;
    this.#queued = [];
    this.usedMs = this.#options.clock.nowMs();
    this.#process.close();
    return tasks;
  }
}

function sizeOf(message: Task["message"]): number {
  if (message[0] === "read") return (message[2]?.length ?? 0) + message[6].length;
  return message[5].reduce((sum, [, state, call]) => sum + (state?.length ?? 0) + call.length, 0);
}
