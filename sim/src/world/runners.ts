/** The twin of a runner. It does the same work in virtual time, on the clock of its node, and so dies with that process. */
import { type LoadCode, type Place, type RunnerEnd, type RunnerLimits, runTasks, type StartRunner } from "@quorate/app";
import { type Clock, decodeTuple } from "@quorate/base";
import { keyedFraction, Purpose } from "./facts/keyed-random.ts";
import { withRoomGlobals } from "./room-globals.ts";

export const UNLOADABLE = "a fault keeps it from loading";
/** Only this reason may fail a healthy call: the slow runner of a node has died at least twice (deploy rule 21). */
export const KILLED_AGAIN = "a fault has killed it again";

/** Longer than the fast runner allows. */
const SLOW_CALL_MS = 260;
const START_MS_MAX = 10;
/** One call of so many takes up to this time, so that the log overtakes it, and its batch is answered in parts. */
const LONG_CALL = { oneIn: 8, msMax: 15 };
const CALL_MS_MAX = 0.3;
const PULSE_MS = 1_000;
const STOPPED = new Error("the runner has ended");

/** `killed` names no call, and `full` names one without being certain. */
export type Mishap = "killed" | "full" | "slow";

/** The faults of the runners of one process. */
export class RunnerFaults {
  /** Hits one of the next calls. */
  mishap: Mishap | null = null;
  isUnloadable = false;
  /** When a fault last killed a runner, by the clock of the process. */
  killedMs: number = -Infinity;
  /** How often a fault has killed the slow runner. */
  slowKills = 0;
  /** The room of the call that was too slow, until the slow runner has it. */
  slowKey: string | null = null;
  readonly living: Set<{ kill(): void; freeze(): void }> = new Set();
}

const FAULTS = new WeakMap<Clock, RunnerFaults>();

export function runnerFaultsOf(clock: Clock): RunnerFaults {
  return FAULTS.getOrInsertComputed(clock, () => new RunnerFaults());
}

let hangsBecause: string | null = null;
let spentMs = 0;

/** Deployed code calls this in place of long work. */
export function spend(ms: number): void {
  spentMs += ms;
}

/** Deployed code calls this in place of an endless loop. */
export function hang(why: string): never {
  hangsBecause = why;
  throw STOPPED;
}

export function simulatedRunners(load: LoadCode): StartRunner {
  return (...start) => new SimulatedRunner(load, ...start);
}

class SimulatedRunner {
  readonly #limits: RunnerLimits;
  readonly #listener: Parameters<StartRunner>[1];
  readonly #clock: Clock;
  readonly #faults: RunnerFaults;
  readonly #receive: (frame: Uint8Array) => void;
  /** What the node will learn, each so long after the one before. */
  readonly #pipe: (readonly [ms: number, arrive: () => void])[] = [];
  /** Its first stamp, which the node has drawn by key. */
  #seed: number | null = null;
  #busyMs = 0;
  #writtenMs = 0;
  #isEnded = false;
  #isClosed = false;
  #isFrozen = false;

  constructor(load: LoadCode, ...[limits, listener, clock]: Parameters<StartRunner>) {
    this.#limits = limits;
    this.#listener = listener;
    this.#clock = clock;
    this.#faults = runnerFaultsOf(clock);
    this.#faults.living.add(this);
    this.#receive = runTasks({
      load: (code) => {
        if (this.#faults.isUnloadable) throw new Error(UNLOADABLE);
        return load(code);
      },
      write: (frame) => this.#write(() => listener.received(frame)),
      nowMs: () => this.#busyMs + spentMs,
      enter: (place, key, dateMs, work) => this.#enter(place, key, dateMs, work),
    });
  }

  send(frame: Uint8Array): void {
    this.#seed ??= (decodeTuple(frame) as readonly [kind: "load", code: string, firstStamp: number])[2];
    try {
      if (!this.#isEnded) this.#receive(frame);
    } catch (error) {
      if (error !== STOPPED) throw error;
    }
  }

  close(): void {
    this.#isEnded = this.#isClosed = true;
    this.#faults.living.delete(this);
  }

  kill(place: Place | null = null): void {
    if (this.#isEnded) return;
    const isAgain = this.#isSecond && ++this.#faults.slowKills > 1;
    this.#faults.killedMs = this.#clock.nowMs();
    this.#end({ why: isAgain ? KILLED_AGAIN : "a fault has killed it", place, isCertain: false });
  }

  /** The process stands still for good, with its watchdog. */
  freeze(): void {
    this.#isFrozen = this.#isEnded = true;
  }

  get #isSecond(): boolean {
    return this.#limits.findsLine;
  }

  #enter<T>(place: Place, key: string, dateMs: number | null, work: () => T): T {
    const faults = this.#faults;
    let count = 0;
    // A timer must draw other numbers than the call that follows it.
    const stepKey = place.inTimer ? -1 - place.step : place.step;
    const random = (): number => keyedFraction(this.#seed!, Purpose.runner, place.task, stepKey, count++);
    const msMax = place.task < 0 ? START_MS_MAX : random() * LONG_CALL.oneIn < 1 ? LONG_CALL.msMax : CALL_MS_MAX;
    this.#busyMs += random() * msMax;
    const mishap = random() < 0.5 && place.task >= 0 ? faults.mishap : null;
    if (mishap === "killed" || mishap === "full") {
      faults.mishap = null;
      this.kill(mishap === "full" ? place : null);
      throw STOPPED;
    }
    if (mishap === "slow" && !this.#isSecond) {
      [faults.mishap, faults.slowKey] = [null, key];
      this.#stop(place, "a fault has slowed it down");
    }
    if (this.#isSecond && faults.slowKey === key) {
      faults.slowKey = null;
      this.#busyMs += Math.min(SLOW_CALL_MS, this.#limits.callMs);
    }
    const result = withRoomGlobals(dateMs, random, work);
    const { callMs } = this.#limits;
    const why = hangsBecause ?? (spentMs > callMs ? `it ran for more than ${callMs} ms` : null);
    if (why === null) this.#busyMs += spentMs;
    [hangsBecause, spentMs] = [null, 0];
    return why === null ? result : this.#stop(place, why);
  }

  #stop(place: Place, why: string): never {
    this.#busyMs += this.#limits.callMs;
    this.#end({ why, place, isCertain: true });
    throw STOPPED;
  }

  #end(end: RunnerEnd): void {
    this.#isEnded = true;
    this.#write(() => this.#listener.ended(end));
  }

  #write(arrive: () => void): void {
    const wasEmpty = this.#pipe.length === 0;
    for (; this.#busyMs - this.#writtenMs > PULSE_MS; this.#writtenMs += PULSE_MS)
      this.#pipe.push([PULSE_MS, () => this.#listener.pulsed()]);
    this.#pipe.push([this.#busyMs - this.#writtenMs, arrive]);
    if (wasEmpty) this.#deliver();
    this.#writtenMs = this.#busyMs;
  }

  #deliver(): void {
    const [ms, arrive] = this.#pipe[0]!;
    this.#clock.after(ms, () => {
      if (this.#isClosed || this.#isFrozen) return;
      this.#pipe.shift();
      if (this.#pipe.length > 0) this.#deliver();
      arrive();
    });
  }
}
