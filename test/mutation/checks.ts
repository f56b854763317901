/** Builds one program with all changes, all tests and the simulator, and runs parts of it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { bundleProgram } from "../runner/bundle.ts";
import { ROOT } from "../runner/find.ts";
import { type Change, withChanges } from "./changes.ts";
import { IDLE_EXIT_CODE, type Order, PROGRESS, type Progress } from "./child.ts";

/** A test file or a simulator run that passes without any change. */
export interface Check {
  readonly name: string;
  readonly cpuSeconds: number;
  /** The other changes cannot affect it. */
  readonly mattered: readonly number[];
}

interface Failure {
  readonly name: string;
  readonly why: string;
  /** Whether a time-out of the test may be the cause. */
  readonly isDoubtful: boolean;
}

/** No test has a shorter time-out. */
const TIMEOUT_MS_MIN = 1000;
/** A check hangs once it takes this many times its usual CPU time, plus what a new process needs to warm up. */
const HUNG_FACTOR = 5;
const WARM_UP_SECONDS = 15;
const FIRST_RUN_SECONDS_MAX = 200;
const LEFT_OUT_MAX = 10;

export class Checks {
  readonly #program: string;

  private constructor(program: string) {
    this.#program = program;
  }

  /** @param tests - paths relative to the repository. */
  static async build(folder: string, changes: ReadonlyMap<number, Change>, tests: readonly string[]): Promise<Checks> {
    const replaced = new Map<string, string>();
    for (const { file } of changes.values()) {
      const own = new Map([...changes].filter(([, change]) => change.file === file));
      replaced.set(join(ROOT, file), withChanges(readFileSync(join(ROOT, file), "utf8"), own));
    }
    const loaders = tests.map((file) => `${JSON.stringify(file)}: () => import(${JSON.stringify(`./${file}`)})`);
    const contents = `import { runChecks } from "./test/mutation/child.ts";
      void runChecks({ ${loaders.join(", ")} }, () => import("./test/mutation/simulator.ts"));`;
    const execArgv = ["--conditions=quorate-source", "--import", "tsx"];
    return new Checks(await bundleProgram(contents, "checks", { folder, execArgv, hasSourceMap: false, replaced }));
  }

  /** Runs these checks without any change. Returns those that pass, and reports the others. Gives up after many. */
  async measure(names: readonly string[], report: (failure: Failure) => void): Promise<Check[]> {
    const measured: Check[] = [];
    for (let left = names; left.length > 0;) {
      if (names.length - left.length - measured.length >= LEFT_OUT_MAX) return [];
      const checks = left.map((name) => ({ name, hungSeconds: FIRST_RUN_SECONDS_MAX }));
      const { passed, failure } = await this.#run({ on: 0, checks });
      measured.push(...passed);
      if (failure !== null) report(failure);
      left = left.slice(passed.length + 1);
    }
    return measured;
  }

  /** Returns the first of these checks that fails with a change, and why; null if all pass. */
  async findFailure(on: number, checks: readonly Check[]): Promise<string | null> {
    const limited = checks.map(({ name, cpuSeconds }) => ({
      name,
      hungSeconds: WARM_UP_SECONDS + HUNG_FACTOR * cpuSeconds,
    }));
    for (let left = limited; left.length > 0;) {
      const { passed, failure } = await this.#run({ on, checks: left });
      if (failure === null) return null;
      const again = failure.isDoubtful ? await this.#run({ on, checks: [left[passed.length]!] }) : { failure };
      if (again.failure !== null) return `${failure.name}: ${failure.why}`;
      left = left.slice(passed.length + 1);
    }
    return null;
  }

  /** Stops at the first failure. */
  async #run(order: Order): Promise<{ passed: Check[]; failure: Failure | null }> {
    const flags = ["--no-turbo-inlining", "--single-threaded-gc", "--test-reporter=tap"];
    const child = spawn(process.execPath, [...flags, this.#program, JSON.stringify(order)], {
      cwd: ROOT,
      stdio: ["ignore", "pipe", "pipe"],
    });
    const kill = (): void => void child.kill("SIGKILL");
    process.once("exit", kill);
    const ended = once(child, "exit");
    let errorOutput = "";
    child.stderr.on("data", (chunk) => (errorOutput += chunk));
    const passed: Check[] = [];
    let why: string | null = null;
    let lastTestMs = performance.now();
    for await (const line of createInterface({ input: child.stdout })) {
      const { violation = null, ...progress }: Partial<Progress> = JSON.parse(line.split(PROGRESS)[1] ?? "{}");
      why = violation ?? /^\s*not ok \d+ - (.*)/u.exec(line)?.[1] ?? null;
      if (why !== null) break;
      if (/^\s*ok \d/u.test(line)) lastTestMs = performance.now();
      if (line.includes(PROGRESS)) passed.push({ ...(progress as Progress), name: order.checks[passed.length]!.name });
      if (passed.length === order.checks.length) break;
    }
    const isSlow = performance.now() - lastTestMs >= TIMEOUT_MS_MIN;
    const name = order.checks[passed.length]?.name;
    if (why !== null || name === undefined) kill();
    const [code, signal] = await ended;
    process.off("exit", kill);
    if (name === undefined) return { passed, failure: null };
    const isTest = name.endsWith(".ts");
    if (why !== null) return { passed, failure: { name, why, isDoubtful: isTest && isSlow } };
    if (code === IDLE_EXIT_CODE) return { passed, failure: { name, why: "waits for ever", isDoubtful: true } };
    const [error = ""] = /^.*Error\b.*/mu.exec(errorOutput) ?? [];
    why = signal === "SIGKILL" ? "endless loop" : `the process ended with ${signal ?? code} ${error}`;
    return { passed, failure: { name, why, isDoubtful: false } };
  }
}
