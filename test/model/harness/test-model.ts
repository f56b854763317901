/**
 * Defines a model test. `docs/internals/model-tests.md` says how to write one.
 *
 * - `MODEL_SEED=7`: other programs than the fixed ones
 * - `MODEL_RUNS=500`: that many programs
 * - `MODEL_SECONDS=60`: one program of each seed from `MODEL_SEED` on, for that long. Failures are listed, not shrunk.
 * - `MODEL_PATH=3:0:1`: only the shrunk program that a failure has printed
 * - `MODEL_SHRINK=0`: reports the first failure as it is
 * - `MODEL_REPORT=file`: with `MODEL_SECONDS`, appends a `Report` to the file, as a line of JSON
 */
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { test } from "node:test";
import { inspect } from "node:util";
import fc from "fast-check";
import { Conditions } from "./conditions.ts";
import { Interfaces } from "./interfaces.ts";
import { FAULTS, type Program, type ProgramShape, programsOf, showProgram } from "./program.ts";
import { type Component, Run } from "./run.ts";
import type { Report } from "./tally.ts";

export interface ModelTest extends Component, ProgramShape {
  /** The number of programs in `npm run test:slow`. Together they must use every method. */
  readonly runs: number;
  /** How many of them `npm test` runs. The default is 2. */
  readonly quickRuns?: number;
  /** Rare states in which bugs hide. `run.hit` records that one holds. The soak fails for one that never held. */
  readonly conditions?: readonly string[];
}

const SHRINK_MS = 60_000;
const FIXED_SEED = 1;
const { MODEL_SEED, MODEL_RUNS, MODEL_SECONDS, MODEL_PATH, MODEL_SHRINK, MODEL_REPORT } = process.env;

/** Runs the programs of one model, and counts what they have reached. */
class Trial {
  readonly interfaces = new Interfaces();
  readonly conditions: Conditions;
  readonly work = { programs: 0, commands: 0, moves: 0 };
  readonly #model: ModelTest;

  constructor(model: ModelTest) {
    this.#model = model;
    this.conditions = new Conditions(model.conditions);
  }

  /** @param shrinkMs - a failure must be reported before the time limit of its process. */
  check(seed: number, numRuns: number, shrinkMs: number, path = ""): Promise<fc.RunDetails<[Program]>> {
    let shrinksUntilMs = Infinity;
    const property = fc.asyncProperty(programsOf(this.#model), async (program) => {
      if (performance.now() > shrinksUntilMs) return;
      await this.#judge(program).catch((error: unknown) => {
        const isSkipped = fc.PreconditionFailure.isFailure(error);
        if (!isSkipped) shrinksUntilMs = Math.min(shrinksUntilMs, performance.now() + shrinkMs);
        throw error;
      });
    });
    // Biased arrays are mostly short, and a short program is mostly the start of its cluster.
    return fc.check(property, { seed, numRuns, unbiased: true, endOnFailure: shrinkMs === 0, path });
  }

  async #judge(program: Program): Promise<void> {
    const answers = await this.#execute(program);
    this.conditions.endRun();
    this.work.programs += 1;
    this.work.commands += answers.length;
    if (program.callers > 1 || answers.every((answer) => answer === undefined)) return;
    // The same commands must have the same answers without limits and faults.
    const steps = program.steps.filter((step) => !(step.name in FAULTS));
    const plain = await this.#execute({ ...program, nodes: 1, limits: {}, steps });
    assert.deepEqual({ answers }, { answers: plain });
  }

  async #execute(program: Program): Promise<unknown[]> {
    const run = new Run(program, this.#model, this.interfaces, this.conditions);
    const answers = await run.execute();
    this.work.moves += run.moveCount;
    return answers;
  }
}

export function testModel(name: string, model: ModelTest): void {
  const isLong = process.env["MODEL_LONG"] !== undefined;
  const seed = Number(MODEL_SEED ?? FIXED_SEED);
  const runs = Number(MODEL_RUNS ?? (isLong || MODEL_SEED !== undefined ? model.runs : (model.quickRuns ?? 2)));
  test(name, async (t) => {
    const trial = new Trial(model);
    if (MODEL_SECONDS === undefined) await runPrograms(trial, seed, runs);
    else await runForTime(trial, name, seed, 1000 * Number(MODEL_SECONDS));

    const { work, conditions, interfaces } = trial;
    t.diagnostic(`${work.programs} programs, ${work.commands} commands, ${work.moves} moves`);
    if (!isLong && MODEL_SEED === undefined) return;
    for (const [condition, count] of Object.entries(conditions.counts)) t.diagnostic(`${condition}: ${count}`);
    // Any few programs may miss a method by chance. The fixed ones must not.
    if (seed !== FIXED_SEED || runs < model.runs || (MODEL_PATH ?? MODEL_SECONDS) !== undefined) return;
    assert.deepEqual(interfaces.unused, [], `no command has used ${interfaces.unused.join(", ")} with success`);
    assert.ok(model.targets === undefined || work.moves > 0, "no move has succeeded");
  });
}

async function runPrograms(trial: Trial, seed: number, runs: number): Promise<void> {
  const result = await (MODEL_PATH === undefined
    ? trial.check(seed, runs, MODEL_SHRINK === "0" ? 0 : SHRINK_MS)
    : trial.check(seed, 1, 0, MODEL_PATH));
  if (!result.failed) return;
  const { counterexample, counterexamplePath, errorInstance } = result;
  const program = counterexample === null ? "too many programs were skipped" : showProgram(counterexample[0]);
  throw new Error(`MODEL_SEED=${seed} MODEL_PATH=${counterexamplePath} fails with ${program}`, {
    cause: errorInstance,
  });
}

async function runForTime(trial: Trial, name: string, firstSeed: number, ms: number): Promise<void> {
  const endMs = performance.now() + ms;
  const failures: Report["failures"][number][] = [];
  for (let seed = firstSeed; seed === firstSeed || performance.now() < endMs; seed++) {
    const { failed, errorInstance } = await trial.check(seed, 1, 0);
    if (failed) failures.push({ seed, error: inspect(errorInstance ?? "too many programs were skipped") });
  }
  const report: Report = { name, programs: trial.work.programs, conditions: trial.conditions.counts, failures };
  if (MODEL_REPORT !== undefined) appendFileSync(MODEL_REPORT, `${JSON.stringify(report)}\n`);
  const lines = failures.map(({ seed, error }) => `MODEL_SEED=${seed} MODEL_RUNS=1 fails with ${error}`);
  assert.ok(failures.length === 0, lines.join("\n"));
}
