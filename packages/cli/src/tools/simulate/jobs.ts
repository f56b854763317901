/** Keeps the processes of a search running, and ends them. */
import { showDuration } from "@quorate/base";
import type { JobSettings } from "@quorate/sim/job-protocol";
import { type Coordinator, Pass, type Problem } from "./coordinator.ts";
import { JobProcess, type Program } from "./job-process.ts";

/** A run takes seconds at most. Outside of one, the file may fill a database, or run its other tests. */
const SILENT_MS_MAX = { inRun: 120_000, otherwise: 600_000 };
/** For saving a failure, and for the file's own clean-up, once the search is stopped. */
const GRACE_MS = 10_000;

const HOW_TO_RUN =
  "It must call simulate() when you run it with node, at its top level or in a test of node:test. " +
  "For Jest or vitest, pass the runner as the file, as docs/guide/long-searches.md shows";

export class Jobs {
  readonly #program: Program;
  readonly #settings: JobSettings;
  readonly #coordinator: Coordinator;
  readonly #running = new Map<JobProcess, Pass>();
  #stoppedMs = 0;

  constructor(program: Program, settings: JobSettings, coordinator: Coordinator) {
    this.#program = program;
    this.#settings = settings;
    this.#coordinator = coordinator;
  }

  /** Resolves when all processes have ended. */
  async run(count: number): Promise<void> {
    await Promise.all(Array.from({ length: count }, (_, index) => this.#runPasses(index === 0)));
  }

  /** Kills the jobs that take too long. Time is counted in ticks, so that it stands still while this process is suspended. */
  tick(ms: number): void {
    if (this.#coordinator.isStopped) this.#stoppedMs += ms;
    if (this.#stoppedMs >= GRACE_MS) this.kill();
    for (const [job, { runningSeed }] of this.#running) {
      job.silentMs += ms;
      if (job.silentMs < (runningSeed === null ? SILENT_MS_MAX.otherwise : SILENT_MS_MAX.inRun)) continue;
      const time = showDuration(job.silentMs);
      const message =
        runningSeed === null
          ? `${this.#program.file} has neither called simulate() nor ended for ${time}. Let it close its servers and connections`
          : `${runningSeed} has not ended after ${time}. Look for a loop that never waits`;
      this.#coordinator.stop({ message, isOfInput: false });
      job.kill();
    }
  }

  kill(): void {
    for (const job of this.#running.keys()) job.kill();
  }

  async #runPasses(beginsAsScout: boolean): Promise<void> {
    let isScout = beginsAsScout;
    do {
      const pass = new Pass(this.#coordinator, isScout);
      const job = new JobProcess(this.#program, this.#settings, pass);
      this.#running.set(job, pass);
      const ending = await job.ended;
      this.#running.delete(job);
      const problem = this.#judge(pass, ending, job.output.trim());
      if (problem !== null) this.#coordinator.stop(problem);
      isScout = false;
    } while (this.#coordinator.hasWork);
  }

  #judge(pass: Pass, ending: string | null, output: string): Problem | null {
    const { file } = this.#program;
    const printed = output === "" ? "" : `. Its output ends with:\n${output}`;
    if (pass.runningSeed !== null)
      return { message: `${file} ${ending ?? "has ended"} in ${pass.runningSeed}${printed}`, isOfInput: false };
    if (pass.endedTurns === 0) {
      const what = this.#settings.replayFile === undefined ? "simulate()" : "the simulate() of that saved run";
      const advice = ending === null ? "Calls of findFailure(), and those with the option replay, do not count. " : "";
      const message = `${file} ${ending ?? "has ended"} before it called ${what}. ${advice}${HOW_TO_RUN}${printed}`;
      return { message, isOfInput: true };
    }
    // The file's assertions on its results may need more than the scout's single run. The next pass repeats them.
    if (ending === null || (pass.isScout && this.#coordinator.hasWork)) return null;
    return { message: `${file} has failed outside of its simulations: it ${ending}${printed}`, isOfInput: false };
  }
}
