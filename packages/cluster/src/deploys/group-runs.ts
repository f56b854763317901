import {
  type CallAnswer,
  encodeFailure,
  encodeFiring,
  type Firing,
  isDue,
  type Loss,
  nameRoom,
  NO_BYTES,
  outcomeCodec,
  type Runner,
  type StampedRoom,
  type Step,
  TIMER_RETRY_MS,
  withTimerAt,
} from "@quorate/app";
import { QuorateError, type RequestId } from "@quorate/base";
import type { Done, GroupReplica, Inspector } from "@quorate/log";
import { type AppliedRoom, decodeSealed, type Reply } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import type { NodeContext } from "../runtime/node-context.ts";
import type { Attempts, CodeHealth } from "./code-health.ts";
import { DueTimers } from "./due-timers.ts";
import type { Call, Calls } from "./find-calls.ts";
import type { Guess, Guesses } from "./guesses.ts";
import { type Leadership, readLeadership } from "./leadership.ts";
import { type Envelope, type KeyedOutcome, OutcomeSender, unsettled } from "./outcome-sender.ts";
import type { RunnerPool } from "./runner-pool.ts";

/** After so many runs, the client gets the request back, and sends it again after a pause. */
const RUNS_MAX = 12;
/** While states of this size wait for a runner, no more are read, and the jobs look again after a pause. */
const QUEUED = { bytesMax: 8 << 20, pauseMs: 5 };

export interface GroupRunsContext extends NodeContext {
  readonly pool: RunnerPool;
  readonly guesses: Guesses;
  readonly health: CodeHealth;
  readonly nextNonce: () => number;
  /** Calls `dispatch` at the end of this turn. */
  readonly schedule: (runs: GroupRuns) => void;
  /** Returns the error for a call that has no runner. */
  readonly explainLack: (runner: Runner, why: string) => QuorateError;
  readonly onTimerFailed: (group: number, key: string, reason: string) => void;
}

/** A command with calls. */
export interface Submission extends Envelope, Calls {
  readonly command: Uint8Array;
}

/** A command or a timer, from its arrival until the log has an outcome of it that is not stale. */
interface Job extends Attempts {
  /** Its place in the order of arrival. */
  readonly serial: number;
  /** Null for a timer. */
  readonly submission: Submission | null;
  readonly calls: readonly Call[];
  /** One for each call. */
  readonly guesses: readonly Guess[];
  readonly callbacks: Done<Reply>[];
  /** How often it has come back as stale, or behind a timer that was stopped. */
  runs: number;
  /** Why the last timer that had to go before it was refused. */
  obstacle: QuorateError | null;
  /** Set for a timer that was stopped. It is moved without running. */
  readonly failure?: string;
}

/** Replaces the calls in the commands of one group by their outcomes, while this node leads it (deploy rules 17 and 18). */
export class GroupRuns {
  readonly timers: DueTimers;
  readonly guesses: Map<string, Guess> = new Map();
  readonly readStates: Map<string, Guess> = new Map();
  readonly #context: GroupRunsContext;
  readonly #group: number;
  readonly #served: ServedReplica;
  readonly #inspector: Inspector;
  readonly #sender: OutcomeSender;
  readonly #byRequest = new Map<string, Job>();
  #waiting: Job[] = [];
  #isSorted = true;
  #lastSerial = 0;
  #bytes = 0;
  #looksAgain = false;

  constructor(context: GroupRunsContext, replica: GroupReplica, served: ServedReplica) {
    this.#context = context;
    this.#group = replica.group;
    this.#served = served;
    const inspector = (this.#inspector = replica.inspect(() => context.schedule(this)));
    this.#sender = new OutcomeSender({ ...context, served, commandBytesMax: () => inspector.commandBytesMax });
    const isBusy = (key: string): boolean => (this.guesses.get(key)?.users ?? 0) > 0;
    const fire = (key: string, done: Done<Reply>): void =>
      this.#addTimer(key, ++this.#lastSerial, [done], context.health.findEndlessness(key));
    this.timers = new DueTimers({ ...context, isBusy, fire }, replica);
    replica.followLeader(() => {
      for (const guess of this.guesses.values()) context.guesses.drop(guess);
      // Blocks that a job waits for may never come.
      if (this.#waiting.length > 0) context.schedule(this);
    });
  }

  submit(submission: Submission, done: Done<Reply>): void {
    const { request, command, calls } = submission;
    const id = idOf(request);
    const earlier = this.#byRequest.get(id);
    if (earlier !== undefined) return void earlier.callbacks.push(done);
    const { waitingCommandsMax, waitingBytesMax } = this.#inspector.limits;
    if (this.#byRequest.size >= waitingCommandsMax || this.#bytes >= waitingBytesMax) {
      const message = `group ${this.#group} has too many calls that wait for their methods. Try again later`;
      const error = new QuorateError("OVERLOADED", "not-applied", message, {}, request);
      return this.#context.clock.endOfTurn(() => done(error, undefined as never));
    }
    const job = this.#createJob(++this.#lastSerial, submission, calls, [done]);
    this.#byRequest.set(id, job);
    this.#bytes += command.length;
    const mayRun = this.#inspector.composite !== null && command.length <= this.#inspector.commandBytesMax;
    if (mayRun && submission.mayBeNeedless !== true) this.#enqueue(job);
    else this.#submitAsItIs(job);
  }

  /** Gives the waiting jobs to the runners, as far as their rooms allow. */
  dispatch(): void {
    const jobs = this.#waiting;
    if (!this.#isSorted) jobs.sort((one, other) => one.serial - other.serial);
    [this.#waiting, this.#isSorted] = [[], true];
    const leadership = readLeadership(this.#inspector);
    if (leadership === null) return jobs.forEach((job) => this.#submitAsItIs(job));
    // What uses the log must wait until no reading is under way.
    const afterwards: (() => void)[] = [];
    let hasBegun = false;
    const begin = (read: (key: string) => AppliedRoom | undefined): void => {
      hasBegun = true;
      const held = new Set<Guess>();
      for (const job of jobs) {
        const isBehind = held.size > 0 && job.guesses.some((guess) => held.has(guess));
        if (!isBehind && this.#begin(job, leadership, read, afterwards)) continue;
        this.#waiting.push(job);
        for (const guess of job.guesses) held.add(guess);
      }
    };
    this.#inspector.attempt(() => begin((key) => leadership.rooms.read(key)));
    if (!hasBegun) begin(() => undefined);
    for (const work of afterwards) work();
  }

  #createJob(serial: number, submission: Submission | null, calls: readonly Call[], callbacks: Done<Reply>[]): Job {
    const guesses = calls.map(({ key }) => this.#context.guesses.use(this.guesses, key));
    return { serial, submission, calls, guesses, callbacks, runs: 0, obstacle: null, isSlow: false, deaths: 0 };
  }

  #addTimer(key: string, serial: number, callbacks: Done<Reply>[], failure?: string): void {
    const job = this.#createJob(serial, null, [{ key, method: "timer", bytes: null }], callbacks);
    this.#enqueue(failure === undefined ? job : { ...job, failure });
  }

  #enqueue(job: Job): void {
    this.#isSorted &&= (this.#waiting.at(-1)?.serial ?? 0) < job.serial;
    this.#waiting.push(job);
    this.#context.schedule(this);
  }

  /** Returns false if the job must wait: for outcomes that its rooms have under way, or for the disk. */
  #begin(
    job: Job,
    leadership: Leadership,
    read: (key: string) => AppliedRoom | undefined,
    afterwards: (() => void)[],
  ): boolean {
    const { pool, health, guesses, clock, explainLack } = this.#context;
    const { submission, calls } = job;
    job.isSlow ||= job.failure === undefined && calls.some(({ key, method }) => health.isSlow(key, method));
    const runner = pool.get(leadership.deploy, job.isSlow);
    if (runner.isEnded) return afterwards.push(() => this.#end(job, explainLack(runner, runner.failure))) > 0;
    // No outcome would reveal a wrong guess in which the timer has fired.
    const lacksState = (guess: Guess): boolean => submission === null || guess.runner !== runner;
    let applied = null as Map<Guess, AppliedRoom | undefined> | null;
    for (const guess of job.guesses) {
      if (!lacksState(guess)) continue;
      if (guess.open > 0) return false;
      if (runner.queuedBytes > QUEUED.bytesMax) return this.#lookAgain();
      (applied ??= new Map()).set(guess, read(guess.key));
    }
    if (applied !== null && [...applied.values()].includes(undefined)) return false;
    const steps = job.guesses.map((guess, index): Step => {
      const room = applied?.get(guess);
      guess.open++;
      if (room !== undefined && guess.runner !== runner) guesses.drop(guess);
      guess.runner = runner;
      // The timer may be waiting for this delivery.
      const skipsTimer = room?.isPostponed === true && submission?.isDelivery === true;
      return [
        guess.slot,
        room === undefined ? null : (room.bytes ?? NO_BYTES),
        calls[index]!.bytes ?? guess.key,
        skipsTimer,
      ];
    });
    if (job.failure !== undefined) return afterwards.push(() => this.#moveTimer(job, steps[0]![1]!, leadership)) > 0;
    const { deploy, dateMs, resultBytesMax } = leadership;
    const task = {
      message: ["call", deploy.id, dateMs, resultBytesMax, TIMER_RETRY_MS.value, steps] as const,
      answered: (answer: unknown, tookMs: number) => this.#submitOutcomes(job, answer as CallAnswer, tookMs),
      lost: (loss: Loss) => this.#handleLoss(job, loss, runner, leadership),
    };
    runner.add(
      task,
      clock.nowMs(),
      applied === null ? 0 : steps.reduce((sum, step) => sum + (step[1]?.length ?? 0), 0),
    );
    return true;
  }

  #lookAgain(): false {
    if (this.#looksAgain) return false;
    this.#looksAgain = true;
    this.#context.clock.after(QUEUED.pauseMs, () => {
      this.#looksAgain = false;
      this.#context.schedule(this);
    });
    return false;
  }

  #submitOutcomes(job: Job, [firings, outcomes, hasChanged, slots]: CallAnswer, tookMs: number): void {
    const { guesses, health } = this.#context;
    const { submission, calls } = job;
    for (let step = 0; step < slots.length; step++) guesses.update(job.guesses[step]!, ...slots[step]!);
    if (job.isSlow) health.noteTime(calls[0]!.key, calls[0]!.method, tookMs);
    if (submission === null) return this.#submitTimer(job, firings[0]);
    // A full disk takes what frees space, so it must also take the timer that has to go first.
    const freesSpace = firings.length > 0 && outcomes.every((outcome) => outcomeCodec.decode(outcome).growth < 0);
    for (const [step, outcome, ...rest] of firings) {
      const sent = freesSpace ? outcomeCodec.encode({ ...outcomeCodec.decode(outcome), growth: -1 }) : outcome;
      this.#submitFiring(job.guesses[step]!, [step, sent, ...rest], (error) => (job.obstacle = error));
    }
    const keyed = outcomes.map((outcome, step): KeyedOutcome => [calls[step]!.key, outcome]);
    this.#sender.send(submission, keyed, (error, reply) => this.#settle(job, hasChanged, error, reply));
  }

  /** A follower refuses it. A log below `OUTCOMES_SINCE` runs it. Any other answers what needs no outcome, or finds it stale. */
  #submitAsItIs(job: Job): void {
    if (job.submission === null) return this.#end(job, null);
    const { request, releasedTo, machine, command } = job.submission;
    for (const guess of job.guesses) guess.open++;
    this.#served.submit(request, releasedTo, machine, command, (error, reply) =>
      this.#settle(job, false, error, reply),
    );
  }

  #settle(job: Job, hasChanged: boolean, error: QuorateError | null, reply: Reply): void {
    const isStale = error?.code === "TOO_STALE";
    this.#close(job.guesses, isStale || (error !== null && hasChanged));
    if (!isStale) return this.#end(job, error, reply);
    this.#context.clock.reached?.("outcome-stale");
    this.#runAgain(job);
  }

  #runAgain(job: Job): void {
    if (++job.runs < RUNS_MAX && job.obstacle?.code !== "DISK_FULL") return this.#enqueue(job);
    const message = `${nameRoom(job.calls[0]!.key)} has changed each time that its method ran. Try again`;
    this.#end(
      job,
      job.obstacle ? unsettled(job.obstacle, "unknown") : new QuorateError("OVERLOADED", "unknown", message),
    );
  }

  /** @param firing - undefined if the timer is no longer due. */
  #submitTimer(job: Job, firing: Firing | undefined): void {
    const end = (error: QuorateError | null): void => {
      // Thousands of timers would push out the states of busy rooms.
      this.#close(job.guesses, true);
      this.#end(job, error);
    };
    if (firing === undefined) end(null);
    else this.#submitFiring(job.guesses[0]!, firing, end);
  }

  #submitFiring(
    guess: Guess,
    [, outcome, failure, isStillDue]: Firing,
    done: (error: QuorateError | null) => void,
  ): void {
    const { guesses, health, onTimerFailed } = this.#context;
    guesses.use(this.guesses, guess.key).open++;
    this.#sender.sendFiring([guess.key, outcome], (error) => {
      this.#close([guess], error !== null);
      guesses.release(guess);
      if (error === null) health.noteTimer(guess.key, failure, isStillDue);
      if (error === null && failure !== "") onTimerFailed(this.#group, guess.key, failure);
      done(error?.code === "TOO_STALE" ? null : error);
    });
  }

  #moveTimer(job: Job, state: Uint8Array, { deploy, dateMs }: Leadership): void {
    this.#context.guesses.drop(job.guesses[0]!);
    const room = state.length === 0 ? null : (decodeSealed(state) as StampedRoom);
    if (!isDue(room, dateMs)) return this.#submitTimer(job, undefined);
    const moved = withTimerAt(room, dateMs! + TIMER_RETRY_MS.value, this.#context.nextNonce());
    this.#submitTimer(job, [0, encodeFiring(room, moved, { deploy: deploy.id, dateMs }, []), job.failure!, false]);
  }

  #handleLoss(job: Job, loss: Loss, runner: Runner, { deploy, dateMs }: Leadership): void {
    const { health, explainLack } = this.#context;
    this.#close(job.guesses, true);
    if (loss.kind === "unavailable") return this.#end(job, explainLack(runner, loss.why));
    if (loss.kind === "bystander") return this.#enqueue(job);
    const { submission } = job;
    const isTimer = loss.step < 0 || submission === null;
    const { key, method } = job.calls[loss.step < 0 ? -1 - loss.step : loss.step]!;
    if (health.mayRetry(job, loss, key, isTimer ? "timer" : method)) return this.#enqueue(job);
    if (isTimer) {
      this.#addTimer(
        key,
        job.serial - 1 / 2,
        job.callbacks.splice(0, submission === null ? 1 : 0),
        `it was stopped, because ${loss.why}`,
      );
      [job.isSlow, job.deaths] = [false, 0];
      return submission === null ? this.#end(job, null) : this.#runAgain(job);
    }
    // It goes through the log, or the client would repeat it at each node.
    const reason = `"${method}" of ${nameRoom(key)} was stopped, because ${loss.why}`;
    const outcome = encodeFailure(null, { deploy: deploy.id, dateMs }, "fault", reason);
    for (const guess of job.guesses) guess.open++;
    this.#sender.send(submission, [[job.calls[0]!.key, outcome]], (error, reply) =>
      this.#settle(job, false, error, reply),
    );
  }

  #close(rooms: readonly Guess[], dropsGuesses: boolean): void {
    for (const guess of rooms) {
      if (dropsGuesses) this.#context.guesses.drop(guess);
      if (--guess.open === 0 && guess.users > 1 && this.#waiting.length > 0) this.#context.schedule(this);
    }
  }

  #end(job: Job, error: QuorateError | null, reply?: Reply): void {
    const { submission } = job;
    if (submission !== null) {
      this.#byRequest.delete(idOf(submission.request));
      this.#bytes -= submission.command.length;
    }
    for (const guess of job.guesses) this.#context.guesses.release(guess);
    // The log may have a second copy of an outcome that it has found stale once (rule 24).
    const isUncertain = error !== null && job.runs > 0 && error.detail["revision"] === undefined;
    for (const done of job.callbacks) done(isUncertain ? unsettled(error, "unknown") : error, reply!);
  }
}

function idOf({ session, number }: RequestId): string {
  return `${session} ${number}`;
}
