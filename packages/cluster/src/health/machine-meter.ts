/**
 * Measures for how long each of the application's machines holds the event loop.
 *
 * 1. Consecutive calls of one machine for the same work form a run. The clock is read only at its ends, so a batch
 *    costs a few readings, however many commands it has.
 * 2. A run counts only if its calls are slow on average. A long replay of fast commands is no fault of the machine.
 * 3. A pause of the process is taken out. A run counts for no more than the largest of: the CPU time that it has used,
 *    the time for which another thread has kept running, and the length of the run before it. The last two reveal a
 *    machine that waits for synchronous I/O: once and for long, or briefly in each call.
 * 4. The runs of one turn of the event loop are added up. A long sum is a stall.
 */
import type { Clock } from "@quorate/base";
import type { CallTracer, MachineCall, MachineWork } from "@quorate/machine";

/** A call may take this long without adding to a stall. */
const FAST_CALL_MS = 0.1;
const STALL_MS = 100;
/** Less is worth neither a reading of the CPU time nor a callback, and is carried over to the next turn. */
const NOTABLE_MS = 5;
/** Reading the CPU time is a system call, so a run may begin with a reading of this age. */
const CPU_READING_AGE_MS_MAX = 20;

const WORK_OF_CALL: Readonly<Record<MachineCall["during"], MachineWork>> = {
  checkCommand: "commands",
  apply: "commands",
  undo: "commands",
  dueMs: "timers",
  advance: "timers",
  sessionEnded: "sessions",
  upgrade: "upgrade",
  query: "queries",
};

export interface Stall {
  readonly machine: string;
  readonly work: MachineWork;
  readonly ms: number;
  readonly calls: number;
}

/** A counter that another thread raises periodically. It stands still while the whole process is paused. */
export interface Pulse {
  readonly periodMs: number;
  count(): number;
}

/** What tells the work of a machine from a pause of its process. */
export interface ProcessClocks {
  readonly cpuMs: () => number;
  readonly pulse?: Pulse | undefined;
}

export interface MachineMeterOptions extends ProcessClocks {
  readonly clock: Clock;
  readonly names: readonly string[];
  /** Learns of all calls too. */
  readonly next: CallTracer | undefined;
  /** Called at the end of a turn, never within a step. */
  readonly onStall: (stall: Stall) => void;
}

/** One kind of work of one machine. `ms` and `calls` are sums of this turn. */
interface Tally extends Stall {
  ms: number;
  calls: number;
  lastRunMs: number;
  awaitsEndOfTurn: boolean;
}

export class MachineMeter implements CallTracer {
  readonly #options: MachineMeterOptions;
  readonly #tallies: ReadonlyMap<string, Partial<Record<MachineWork, Tally>>>;
  #running: Tally | null = null;
  #beganMs = 0;
  #beganPulse = 0;
  #calls = 0;
  #cpuReading = { atMs: -Infinity, cpuMs: 0 };

  constructor(options: MachineMeterOptions) {
    this.#options = options;
    this.#tallies = new Map(options.names.map((name) => [name, {}]));
  }

  enter(call: MachineCall): void {
    this.#options.next?.enter(call);
    const { machine, during } = call;
    const running = this.#running;
    // Rooms ask for their due time before each command.
    const continuesCommands =
      running?.machine === machine &&
      running.work === "commands" &&
      (during === "apply" || during === "checkCommand" || during === "dueMs");
    if (!continuesCommands) this.#switchTo(this.#findTally(machine, WORK_OF_CALL[during]));
    // Each command counts once.
    if (during === "checkCommand" || !continuesCommands) this.#calls++;
  }

  leave(): void {
    this.#options.next?.leave();
    this.#switchTo(null);
  }

  measure<T>(machine: string, work: MachineWork, run: () => T): T {
    const outer = this.#running;
    this.#switchTo(this.#findTally(machine, work));
    this.#calls++;
    try {
      return run();
    } finally {
      this.#switchTo(outer);
    }
  }

  #findTally(machine: string, work: MachineWork): Tally | null {
    const tallies = this.#tallies.get(machine);
    if (tallies === undefined) return null;
    return (tallies[work] ??= { machine, work, ms: 0, calls: 0, lastRunMs: 0, awaitsEndOfTurn: false });
  }

  #switchTo(tally: Tally | null): void {
    if (tally === this.#running) return;
    const nowMs = this.#options.clock.nowMs();
    if (this.#running !== null) this.#endRun(this.#running, nowMs - this.#beganMs);
    if (tally !== null && nowMs - this.#cpuReading.atMs > CPU_READING_AGE_MS_MAX)
      this.#cpuReading = { atMs: nowMs, cpuMs: this.#options.cpuMs() };
    this.#running = tally;
    this.#beganMs = nowMs;
    this.#beganPulse = this.#options.pulse?.count() ?? 0;
    this.#calls = 0;
  }

  /** For how long at most the process has run during the present run; 0 if nothing shows that it has. */
  get #awakeMs(): number {
    const { pulse } = this.#options;
    if (pulse === undefined) return 0;
    const beats = pulse.count() - this.#beganPulse;
    // The end of a pause brings one overdue beat.
    return beats <= 1 ? 0 : (beats + 1) * pulse.periodMs;
  }

  #endRun(tally: Tally, runMs: number): void {
    const { clock, cpuMs } = this.#options;
    let ms = runMs;
    if (runMs >= NOTABLE_MS)
      ms = Math.min(runMs, Math.max(cpuMs() - this.#cpuReading.cpuMs, this.#awakeMs, tally.lastRunMs));
    tally.lastRunMs = runMs;
    if (ms <= FAST_CALL_MS * this.#calls) return;
    tally.ms += ms;
    tally.calls += this.#calls;
    if (tally.ms < NOTABLE_MS || tally.awaitsEndOfTurn) return;
    tally.awaitsEndOfTurn = true;
    clock.endOfTurn(() => this.#endTurn(tally));
  }

  #endTurn(tally: Tally): void {
    const { machine, work, ms, calls } = tally;
    tally.ms = 0;
    tally.calls = 0;
    tally.awaitsEndOfTurn = false;
    if (ms - FAST_CALL_MS * calls >= STALL_MS) this.#options.onStall({ machine, work, ms, calls });
  }
}
