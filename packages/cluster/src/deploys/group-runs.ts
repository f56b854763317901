/**
 * Runs the calls and timers of deployed rooms for one group, while this node leads it (deploy rules 17 and 18).
 *
 * A job is one request or timer. Execution is optimistic: for each busy room, the leader keeps a guess, which is the
 * state that the run records in flight will produce.
 *
 * 1. A job waits for its turn at the gate, the fair queue in front of the node's runners.
 * 2. If the runner lacks the state of a room, the job is held until the room's run records are applied, and its row is in
 *    memory. If the log will probably turn the command away, it goes there without a run (deploy rule 31).
 * 3. The job becomes a task, a message to the runner. The runner executes it on the guess, and the run record goes to the log.
 * 4. If the run record is outdated, or the runner has not answered, the job goes back to the gate.
 *
 * Invariants:
 * - The calls of one session for one room reach a runner in the order of their arrival.
 * - Only jobs wait. A task is never delayed, because later tasks rely on the states that it brings to the runner.
 * - Safety depends on nothing here. Replicas refuse a run record from a wrong guess, which costs only another run.
 */
import {
  type CallAnswer,
  type CallTask,
  encodeFailure,
  encodeFiring,
  type Firing,
  isDue,
  type Loss,
  nameRoom,
  NO_BYTES,
  runRecordCodec,
  type Runner,
  type StampedRoom,
  type Step,
  TIMER_RETRY_MS,
  withTimerAt,
} from "@quorate/app";
import { IdMap, QuorateError } from "@quorate/base";
import type { Done, GroupReplica, Inspector } from "@quorate/log";
import type { AppliedRoom } from "@quorate/keyed";
import { decodeSealed, type Reply } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import type { NodeContext } from "../runtime/node-context.ts";
import type { Attempts, CodeHealth } from "./code-health.ts";
import {
  ConflictForecast,
  findAbortedRooms,
  findClaimedRooms,
  hasOutdatedRead,
  isRepetition,
} from "./conflict-forecast.ts";
import { DelayedClaims } from "./delayed-claims.ts";
import { DueTimers } from "./due-timers.ts";
import type { Call, Calls, LockChange, Unclaim } from "./find-calls.ts";
import type { Guess, Guesses } from "./guesses.ts";
import { type Leadership, readLeadership } from "./leadership.ts";
import { type Envelope, type KeyedRunRecord, RunRecordSender, unsettled } from "./run-record-sender.ts";
import { Entrant, type RunnerGate } from "./runner-gate.ts";
import type { Lane, RunnerPool } from "./runner-pool.ts";

/** After so many runs, the client gets the request back, and sends it again after a pause. */
const RUNS_MAX = 12;
/** A job that has come back so often runs whatever the forecast says. */
const FORECASTS_MAX = 4;
/** No log with code has deploy 0, so this run record is outdated unless a stored result answers its call. */
const NO_RUN_RECORD = encodeFailure(null, { deploy: 0, dateMs: 0 }, "fault", "");
/** While states of this size wait for a runner, no more are read, and the jobs look again after a pause. */
const QUEUED = { bytesMax: 8 << 20, pauseMs: 5 };
/** A session with fewer jobs may exceed the limits of the group, up to double. Others have filled them. */
const FEW_JOBS = 16;

export interface GroupRunsContext extends NodeContext {
  readonly pool: RunnerPool;
  readonly gate: RunnerGate;
  readonly guesses: Guesses;
  readonly health: CodeHealth;
  readonly roomBytesMax: number;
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

/** A command or a timer, from its arrival until the log has a run record of it that is not outdated. */
interface Job extends Attempts {
  readonly entrant: Entrant;
  /** Null for a timer. */
  readonly submission: Submission | null;
  readonly calls: readonly Call[];
  /** One for each call. */
  readonly guesses: readonly Guess[];
  readonly callbacks: Done<Reply>[];
  /** How often it has come back as outdated, or behind a timer that was stopped. */
  runs: number;
  /**
   * Whether the log has lacked space for its command without a run. Only a run record shows that a call frees space.
   */
  mustRun: boolean;
  /** Why the last timer that had to go before it was refused. */
  obstacle: QuorateError | null;
  /** Whether its caller has given up. It does not run again then. */
  isAbandoned: boolean;
  /** Set for a timer that was stopped. It is moved without running. */
  failure: string | undefined;
  /** For a timer: the lane in which `DueTimers` counts it. */
  firedIn: Lane | null;
}

interface SessionJobs {
  /** Names the session at the gate. */
  readonly caller: string;
  readonly byNumber: IdMap<Job>;
  hasEnded: boolean;
}

const hasRunsInFlight = ({ open, unrun }: Guess): boolean => open > unrun;

export class GroupRuns {
  readonly timers: DueTimers;
  readonly guesses: Map<string, Guess> = new Map();
  readonly readStates: Map<string, Guess> = new Map();
  readonly #context: GroupRunsContext;
  readonly #group: number;
  readonly #served: ServedReplica;
  readonly #inspector: Inspector;
  readonly #sender: RunRecordSender;
  readonly #forecast = new ConflictForecast();
  readonly #delayedClaims: DelayedClaims;
  readonly #bySession = new IdMap<SessionJobs>();
  readonly #timerJobs = new Map<string, Job>();
  /** The jobs that are admitted or held, in the order of their admission. */
  #waiting: Job[] = [];
  #lastSerial = 0;
  #commands = 0;
  #bytes = 0;
  #looksAgain = false;

  constructor(context: GroupRunsContext, replica: GroupReplica, served: ServedReplica) {
    this.#context = context;
    this.#group = replica.group;
    this.#served = served;
    this.#delayedClaims = new DelayedClaims(context.clock);
    const inspector = (this.#inspector = replica.inspect(() => context.schedule(this)));
    this.#sender = new RunRecordSender({ ...context, served, commandBytesMax: () => inspector.commandBytesMax });
    // A call at the gate does not count, or its caller's backlog would delay the timer.
    const isBusy = (key: string): boolean => {
      const guess = this.guesses.get(key);
      return this.#timerJobs.has(key) || (guess !== undefined && hasRunsInFlight(guess));
    };
    const fire = (key: string, lane: Lane, done: Done<Reply>): void =>
      this.#addTimer(key, lane, [done], context.health.findEndlessness(key));
    this.timers = new DueTimers({ ...context, isBusy, fire }, replica);
    replica.followLeader((leader) => {
      for (const guess of this.guesses.values()) context.guesses.drop(guess);
      if (leader !== context.node) this.#skipGate();
      // Blocks that a job waits for may never come.
      if (this.#waiting.length > 0) context.schedule(this);
    });
  }

  submit(submission: Submission, done: Done<Reply>): void {
    const { request, command, calls } = submission;
    const ofSession = this.#bySession.get(request.session) ?? {
      caller: `session ${this.#group}/${request.session}`,
      byNumber: new IdMap<Job>(),
      hasEnded: false,
    };
    const earlier = ofSession.byNumber.get(request.number);
    if (earlier !== undefined) return void earlier.callbacks.push(done);
    const { waitingCommandsMax, waitingBytesMax } = this.#inspector.limits;
    const factor = ofSession.byNumber.size < FEW_JOBS ? 2 : 1;
    if (this.#commands >= factor * waitingCommandsMax || this.#bytes >= factor * waitingBytesMax) {
      const message = `group ${this.#group} has too many calls that wait for their methods. Try again later`;
      const error = new QuorateError("OVERLOADED", message, { outcome: "not-applied", request });
      return this.#context.clock.endOfTurn(() => done(error, undefined as never));
    }
    const job = this.#createJob(ofSession.caller, submission, calls, [done]);
    this.#bySession.set(request.session, ofSession);
    ofSession.byNumber.set(request.number, job);
    this.#commands++;
    this.#bytes += command.length;
    const mayRun = this.#inspector.composite !== null && command.length <= this.#inspector.commandBytesMax;
    if (mayRun && submission.mayBeNeedless !== true) this.#context.gate.enter(job.entrant);
    else this.#submitAsItIs(job);
  }

  /** Must be called for a `settle`, with which a client gives up a request (deploy rule 28). */
  abandon(session: number, number: number): void {
    const job = this.#bySession.get(session)?.byNumber.get(number);
    if (job === undefined) return;
    job.isAbandoned = true;
    if (job.entrant.state === "waiting") this.#drop(job);
  }

  /** @param submit - gives the command of `change` to the log. */
  submitLockChange(change: LockChange | Unclaim, submit: (done: Done<Reply>) => void, done: Done<Reply>): void {
    if (change.kind === "unclaim") {
      this.#delayedClaims.submitNow(change.id);
      return submit(done);
    }
    const leadership = readLeadership(this.#inspector);
    if (leadership === null) return submit(done);
    for (const key of findAbortedRooms(change, leadership)) {
      const guess = this.guesses.get(key);
      if (guess !== undefined) this.#context.guesses.drop(guess);
    }
    const noteAnswered = this.#forecast.noteSubmitted(change);
    const claimed = findClaimedRooms(change).flatMap((key) => this.guesses.get(key) ?? []);
    const id = change.kind === "claim" ? change.claimant.id : change.id;
    this.#delayedClaims.add(id, claimed, () =>
      submit((error, reply) => {
        noteAnswered();
        done(error, reply);
      }),
    );
  }

  /** Gives the admitted jobs to the runners, as far as their rooms allow. */
  dispatch(): void {
    const { gate } = this.#context;
    const jobs = this.#waiting;
    this.#waiting = [];
    const leadership = readLeadership(this.#inspector);
    if (leadership === null) return jobs.forEach((job) => this.#submitAsItIs(job));
    // What uses the log must wait until no reading is under way.
    const afterwards: (() => void)[] = [];
    let hasBegun = false;
    const begin = (read: (key: string) => AppliedRoom | undefined): void => {
      hasBegun = true;
      const held = new Set<Guess>();
      for (const job of jobs) {
        if (gate.isOvertaking(job.entrant)) {
          gate.enqueue(job.entrant);
          continue;
        }
        const isBehind = held.size > 0 && job.guesses.some((guess) => held.has(guess));
        const plan = isBehind ? "hold" : this.#plan(job, leadership);
        if (plan === "skip-run") {
          this.#openUnrun(job);
          afterwards.push(() => this.#sendUnrun(job, isRepetition(job.submission!, leadership)));
          continue;
        }
        if (plan === "run" && this.#begin(job, leadership, read, afterwards)) continue;
        this.#waiting.push(job);
        gate.hold(job.entrant);
        for (const guess of job.guesses) held.add(guess);
      }
    };
    this.#inspector.attempt(() => begin((key) => leadership.rooms.read(key)));
    if (!hasBegun) begin(() => undefined);
    for (const work of afterwards) work();
  }

  #createJob(caller: string, submission: Submission | null, calls: readonly Call[], callbacks: Done<Reply>[]): Job {
    const entrant = new Entrant({
      caller,
      serial: ++this.#lastSerial,
      calls,
      isRead: false,
      findLane: () => this.#findLane(job),
      begin: () => this.#addAdmitted(job),
    });
    const job: Job = {
      entrant,
      submission,
      calls,
      guesses: calls.map(({ key }) => this.#context.guesses.use(this.guesses, key)),
      callbacks,
      runs: 0,
      mustRun: false,
      obstacle: null,
      isSlow: false,
      deaths: 0,
      isAbandoned: false,
      failure: undefined,
      firedIn: null,
    };
    return job;
  }

  #findLane({ isSlow, failure, calls }: Job): Lane {
    if (isSlow) return "slow";
    if (failure !== undefined) return "fast";
    let lane: Lane = "fast";
    for (const { key, method } of calls) {
      const ofCall = this.#context.health.laneOf(key, method);
      if (ofCall === "slow" || this.#hasSlowPortions(key)) return "slow";
      if (ofCall === "trial") lane = ofCall;
    }
    return lane;
  }

  /** A call fires the due timer of its room, so a slow portion would end the fast runner. */
  #hasSlowPortions(key: string): boolean {
    const { health } = this.#context;
    return health.laneOf(key, "timer") === "slow" && health.isTimerDue(key);
  }

  #addTimer(key: string, firedIn: Lane | null, callbacks: Done<Reply>[], failure?: string): void {
    const { gate, schedule } = this.#context;
    const job = this.#createJob(`timers ${this.#group}`, null, [{ key, method: "timer", bytes: null }], callbacks);
    job.failure = failure;
    job.firedIn = firedIn;
    this.#timerJobs.set(key, job);
    if (failure === undefined) return gate.enter(job.entrant);
    // It goes first, or a call of the room would fire the timer again.
    gate.force(job.entrant);
    this.#waiting.unshift(job);
    schedule(this);
  }

  #addAdmitted(job: Job): void {
    this.#waiting.push(job);
    this.#context.schedule(this);
  }

  /** The clients should learn at once that they must ask another node. */
  #skipGate(): void {
    const jobsOfSessions = this.#bySession.values().flatMap(({ byNumber }) => byNumber.values());
    for (const job of [...jobsOfSessions, ...this.#timerJobs.values()]) {
      if (job.entrant.state !== "waiting") continue;
      this.#context.gate.force(job.entrant);
      this.#waiting.push(job);
    }
    this.#waiting.sort((one, other) => one.entrant.work.serial - other.entrant.work.serial);
  }

  #sendBack(job: Job): void {
    if (job.isAbandoned) this.#drop(job);
    else this.#context.gate.enqueue(job.entrant);
  }

  /** The outcome is unknown, because another copy may have been applied. The `settle` tells. */
  #drop(job: Job): void {
    this.#end(job, new QuorateError("OVERLOADED", "the client has given up this call", { outcome: "unknown" }));
  }

  /** Deploy rule 31. A job is held only for commands in flight to this log, never for an intent. */
  #plan({ submission, guesses, runs, mustRun }: Job, leadership: Leadership): "run" | "skip-run" | "hold" {
    if (submission === null) return "run";
    if (guesses.some((guess) => guess.isReserving)) return "hold";
    if (runs < FORECASTS_MAX && !mustRun) {
      const isInVain =
        this.#forecast.isBlocked(submission, submission.request.session, leadership, guesses) ||
        hasOutdatedRead(submission, leadership) ||
        isRepetition(submission, leadership);
      // The runs in flight may end the claims that are in the way, and must not be overtaken.
      if (isInVain) return guesses.some(hasRunsInFlight) ? "hold" : "skip-run";
    }
    // A refused command leaves a claim, and a run record may outdate a read.
    for (const { key, open, unrun } of guesses)
      if (unrun > 0 || (open > 0 && submission.transaction?.reads.some((read) => read.key === key) === true))
        return "hold";
    return "run";
  }

  /** Returns false if the job must wait: for run records that its rooms have under way, or for the disk. */
  #begin(
    job: Job,
    leadership: Leadership,
    read: (key: string) => AppliedRoom | undefined,
    afterwards: (() => void)[],
  ): boolean {
    const { pool, gate, guesses, explainLack } = this.#context;
    const { submission, calls, entrant } = job;
    const lane = entrant.state === "held" ? this.#findLane(job) : entrant.lane;
    if (job.firedIn !== null && this.#hasTimerChangedLane(job, lane)) {
      // `DueTimers` fires it again, within the limit of that lane.
      afterwards.push(() => this.#end(job, null));
      return true;
    }
    const runner = pool.get(leadership.deploy, lane);
    if (runner.isEnded) {
      afterwards.push(() => this.#end(job, explainLack(runner, runner.failure)));
      return true;
    }
    // No run record would reveal a wrong guess in which the timer has fired.
    const lacksState = (guess: Guess): boolean => submission === null || guess.runner !== runner;
    let applied = null as Map<Guess, AppliedRoom | undefined> | null;
    for (const guess of job.guesses) {
      if (!lacksState(guess)) continue;
      if (guess.open > 0) return false;
      if (runner.queuedBytes > QUEUED.bytesMax) {
        this.#lookAgain();
        return false;
      }
      applied ??= new Map();
      applied.set(guess, read(guess.key));
    }
    if (applied !== null && [...applied.values()].includes(undefined)) return false;
    if (entrant.state === "held") gate.force(entrant);
    job.isSlow = lane === "slow";
    if (submission !== null) this.#forecast.noteRun(submission, submission.request.session, leadership, job.guesses);
    const steps = job.guesses.map((guess, index): Step => {
      const room = applied?.get(guess);
      guess.isReserving = submission?.transaction?.reserves === true;
      guess.open++;
      if (room !== undefined && guess.runner !== runner) guesses.drop(guess);
      guess.runner = runner;
      // The timer may be waiting for this delivery.
      const skipsTimer = room?.isPostponed === true && submission?.isDelivery === true;
      const state = room === undefined ? null : (room.bytes ?? NO_BYTES);
      return [guess.slot, state, calls[index]!.bytes ?? guess.key, skipsTimer];
    });
    if (job.failure !== undefined) {
      const [, state] = steps[0]!;
      afterwards.push(() => this.#moveTimer(job, state!, leadership));
      return true;
    }
    this.#addTask(job, steps, runner, leadership);
    return true;
  }

  #addTask(job: Job, steps: readonly Step[], runner: Runner, leadership: Leadership): void {
    let stateBytes = 0;
    for (const step of steps) stateBytes += step[1]?.length ?? 0;
    for (const guess of job.guesses) guess.running++;
    const task = {
      message: this.#describeTask(job, steps, leadership),
      expectedMs: job.entrant.costMs,
      answered: (answer: unknown, tookMs: number): void => {
        this.#submitRunRecords(job, answer as CallAnswer, tookMs);
        this.#endTask(job);
      },
      lost: (loss: Loss): void => {
        if (loss.kind === "handed-back") this.#takeBack(job, steps);
        else this.#handleLoss(job, loss, runner, leadership);
        this.#endTask(job);
      },
    };
    runner.add(task, stateBytes);
  }

  #endTask(job: Job): void {
    for (const guess of job.guesses) guess.running--;
    this.#delayedClaims.submitReady();
  }

  #describeTask({ submission }: Job, steps: readonly Step[], leadership: Leadership): CallTask {
    const { deploy, dateMs, resultBytesMax, fastTimersYield } = leadership;
    const { roomBytesMax } = this.#context;
    const claimSinceMs = fastTimersYield ? (submission?.claimSinceMs ?? null) : null;
    return ["call", deploy.id, dateMs, resultBytesMax, TIMER_RETRY_MS.value, steps, roomBytesMax, claimSinceMs];
  }

  /** Whether a timer has been found slow since it was fired, and now belongs in `lane`. */
  #hasTimerChangedLane({ firedIn, calls }: Job, lane: Lane): boolean {
    return lane !== "fast" && lane !== firedIn && lane === this.#context.health.laneOf(calls[0]!.key, "timer");
  }

  #lookAgain(): void {
    if (this.#looksAgain) return;
    this.#looksAgain = true;
    this.#context.clock.after(QUEUED.pauseMs, () => {
      this.#looksAgain = false;
      this.#context.schedule(this);
    });
  }

  #submitRunRecords(job: Job, [firings, records, hasChanged, slots]: CallAnswer, tookMs: number): void {
    const { gate, guesses, health } = this.#context;
    const { submission, calls, entrant } = job;
    gate.finish(entrant, tookMs);
    for (let step = 0; step < slots.length; step++) guesses.update(job.guesses[step]!, ...slots[step]!);
    // The time of a timer must not make the method behind it count as slow.
    if (submission === null || firings.length === 0)
      health.noteTime(calls[0]!.key, calls[0]!.method, entrant.lane, tookMs);
    if (submission === null) return this.#submitTimer(job, firings[0]);
    // A full disk takes what frees space, so it must also take the timer that has to go first.
    const freesSpace = firings.length > 0 && records.every((record) => runRecordCodec.decode(record).growth < 0);
    for (const [step, record, ...rest] of firings) {
      const sent = freesSpace ? runRecordCodec.encode({ ...runRecordCodec.decode(record), growth: -1 }) : record;
      this.#submitFiring(job.guesses[step]!, [step, sent, ...rest], (error) => (job.obstacle = error));
    }
    const keyed = records.map((record, step): KeyedRunRecord => [calls[step]!.key, record]);
    this.#sender.send(submission, keyed, (error, reply) => this.#settle(job, hasChanged, error, reply));
  }

  /**
   * A follower refuses it. A log without `leaderRunsCode` runs it. Any other answers what needs no run record, or finds it
   * outdated.
   */
  #submitAsItIs(job: Job): void {
    if (job.submission === null) return this.#end(job, null);
    if (job.submission.mayBeNeedless !== true) {
      this.#openUnrun(job);
      return this.#sendUnrun(job, false);
    }
    // An abort skips the gate. If it counted as open, a stream of aborts could hold the jobs of its rooms for ever.
    this.#context.gate.leave(job.entrant);
    const { request, releasedTo, machine, command } = job.submission;
    this.#served.submit(request, releasedTo, machine, command, (error, reply) =>
      this.#endOrRunAgain(job, error, reply),
    );
  }

  #openUnrun(job: Job): void {
    this.#context.gate.leave(job.entrant);
    for (const guess of job.guesses) {
      guess.open++;
      guess.unrun++;
    }
  }

  /** The guesses stay even if the command is outdated, because it has not used them. */
  #sendUnrun(job: Job, hasStoredResult: boolean): void {
    const done: Done<Reply> = (error, reply) => {
      for (const guess of job.guesses) guess.unrun--;
      this.#close(job.guesses, false);
      const lacksSpace = error?.code === "DISK_FULL" || error?.code === "MEMORY_FULL";
      if (!lacksSpace || job.mustRun) return this.#endOrRunAgain(job, error, reply);
      job.mustRun = true;
      this.#sendBack(job);
    };
    const submission = job.submission!;
    if (hasStoredResult) return this.#sender.send(submission, [[job.calls[0]!.key, NO_RUN_RECORD]], done);
    const { request, releasedTo, machine, command } = submission;
    this.#served.submit(request, releasedTo, machine, command, done);
  }

  #settle(job: Job, hasChanged: boolean, error: QuorateError | null, reply: Reply): void {
    const isOutdated = error?.code === "TOO_STALE";
    this.#close(job.guesses, isOutdated || (error !== null && hasChanged));
    this.#endOrRunAgain(job, error, reply);
  }

  #endOrRunAgain(job: Job, error: QuorateError | null, reply: Reply): void {
    const isOutdated = error?.code === "TOO_STALE";
    if (error?.code === "SESSION_ENDED") this.#skipRuns(job.submission!.request.session);
    if (!isOutdated) return this.#end(job, error, reply);
    this.#context.clock.reached?.("run-record-outdated");
    this.#runAgain(job);
  }

  /** The log refuses the other calls of a session that has ended, also without their run records. */
  #skipRuns(session: number): void {
    const ofSession = this.#bySession.get(session)!;
    if (ofSession.hasEnded) return;
    ofSession.hasEnded = true;
    for (const job of ofSession.byNumber.values()) if (job.entrant.state === "waiting") this.#submitAsItIs(job);
  }

  #runAgain(job: Job): void {
    if (++job.runs < RUNS_MAX && job.obstacle?.code !== "DISK_FULL") return this.#sendBack(job);
    const message = `${nameRoom(job.calls[0]!.key)} has changed each time that its method ran. Try again`;
    this.#end(
      job,
      job.obstacle
        ? unsettled(job.obstacle, "unknown")
        : new QuorateError("OVERLOADED", message, { outcome: "unknown" }),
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
    [, record, failure, isStillDue]: Firing,
    done: (error: QuorateError | null) => void,
  ): void {
    const { guesses, health, onTimerFailed } = this.#context;
    guesses.use(this.guesses, guess.key).open++;
    this.#sender.sendFiring([guess.key, record], (error) => {
      this.#close([guess], error !== null);
      guesses.release(guess);
      if (error === null) health.noteTimer(guess.key, failure, isStillDue);
      if (error === null && failure !== "") onTimerFailed(this.#group, guess.key, failure);
      done(error?.code === "TOO_STALE" ? null : error);
    });
  }

  #moveTimer(job: Job, state: Uint8Array, { deploy, dateMs }: Leadership): void {
    this.#context.gate.leave(job.entrant);
    this.#context.guesses.drop(job.guesses[0]!);
    const room = state.length === 0 ? null : (decodeSealed(state) as StampedRoom);
    if (!isDue(room, dateMs)) return this.#submitTimer(job, undefined);
    const moved = withTimerAt(room, dateMs! + TIMER_RETRY_MS.value, this.#context.nextNonce());
    this.#submitTimer(job, [0, encodeFiring(room, moved, { deploy: deploy.id, dateMs }, []), job.failure!, false]);
  }

  /** The runner still has its guesses, except those that the task should have brought. */
  #takeBack(job: Job, steps: readonly Step[]): void {
    for (const [index, guess] of job.guesses.entries()) this.#close([guess], steps[index]![1] !== null);
    this.#sendBack(job);
  }

  #handleLoss(job: Job, loss: Loss, runner: Runner, { deploy, dateMs }: Leadership): void {
    const { gate, health, explainLack } = this.#context;
    this.#close(job.guesses, true);
    if (loss.kind === "unavailable") return this.#end(job, explainLack(runner, loss.why));
    if (loss.kind !== "stopped") return this.#sendBack(job);
    if (loss.isCertain) gate.finish(job.entrant, runner.callMsMax);
    else gate.leave(job.entrant);
    const { submission } = job;
    const isTimer = loss.inTimer || submission === null;
    const { key, method } = job.calls[loss.step]!;
    if (health.mayRetry(job, loss, key, isTimer ? "timer" : method)) return this.#sendBack(job);
    if (isTimer) {
      const failure = `it was stopped, because ${loss.why}`;
      if (submission === null) {
        // The job that moves the timer takes over the callback of `DueTimers`.
        this.#addTimer(key, null, job.callbacks.splice(0, 1), failure);
        return this.#end(job, null);
      }
      this.#addTimer(key, null, [], failure);
      // The call was not to blame.
      job.isSlow = false;
      job.deaths = 0;
      return this.#runAgain(job);
    }
    // It goes through the log, or the client would repeat it at each node.
    const reason = `"${method}" of ${nameRoom(key)} was stopped, because ${loss.why}`;
    const record = encodeFailure(null, { deploy: deploy.id, dateMs }, "fault", reason);
    for (const guess of job.guesses) guess.open++;
    this.#sender.send(submission, [[job.calls[0]!.key, record]], (error, reply) =>
      this.#settle(job, false, error, reply),
    );
  }

  #close(rooms: readonly Guess[], dropsGuesses: boolean): void {
    for (const guess of rooms) {
      if (dropsGuesses) this.#context.guesses.drop(guess);
      guess.open--;
      if (!hasRunsInFlight(guess)) {
        guess.isReserving = false;
        guess.spentClaims = null;
      }
      if (guess.open === 0 && guess.users > 1 && this.#waiting.length > 0) this.#context.schedule(this);
    }
  }

  #end(job: Job, error: QuorateError | null, reply?: Reply): void {
    const { submission } = job;
    this.#context.gate.leave(job.entrant);
    if (submission !== null) {
      const { session, number } = submission.request;
      const { byNumber } = this.#bySession.get(session)!;
      byNumber.delete(number);
      if (byNumber.size === 0) this.#bySession.delete(session);
      this.#commands--;
      this.#bytes -= submission.command.length;
    } else if (this.#timerJobs.get(job.calls[0]!.key) === job) this.#timerJobs.delete(job.calls[0]!.key);
    for (const guess of job.guesses) this.#context.guesses.release(guess);
    // The log may have a second copy of a run record that it has found outdated once (rule 24).
    const isUncertain = error !== null && job.runs > 0 && error.detail["revision"] === undefined;
    for (const done of job.callbacks) done(isUncertain ? unsettled(error, "unknown") : error, reply!);
  }
}
