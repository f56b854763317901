/**
 * Defines a model test. `docs/internals/model-tests.md` says how to write one.
 *
 * - `MODEL_SEED=7`: other programs than the fixed ones
 * - `MODEL_RUNS=500`: that many programs
 * - `MODEL_SECONDS=60`: batches of programs from `MODEL_SEED` on, for that long
 * - `MODEL_PATH=3:0:1`: only the shrunk program that a failure has printed
 * - `MODEL_SHRINK=0`: reports the first failure as it is
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { Conditions } from "./conditions.ts";
import { Interfaces } from "./interfaces.ts";
import { FAULTS, type Program, type ProgramShape, programsOf, showProgram } from "./program.ts";
import { type Component, Run } from "./run.ts";

export interface ModelTest extends Component, ProgramShape {
  /** The number of programs in `npm test`. */
  readonly runs: number;
  /** Rare states in which bugs hide. `run.hit` records that one holds. The soak fails for one that never held. */
  readonly conditions?: readonly string[];
}

const SHRINK_MS = 60_000;
const { MODEL_SEED = "1", MODEL_RUNS, MODEL_SECONDS = "0", MODEL_PATH, MODEL_SHRINK } = process.env;

export function testModel(name: string, model: ModelTest): void {
  test(name, async (t) => {
    const interfaces = new Interfaces();
    const conditions = new Conditions(model.conditions);
    const work = { programs: 0, commands: 0, moves: 0 };
    const execute = async (program: Program): Promise<unknown[]> => {
      const run = new Run(program, model, interfaces, conditions);
      const answers = await run.execute();
      work.programs += 1;
      work.commands += answers.length;
      work.moves += run.moveCount;
      return answers;
    };
    const judge = async (program: Program): Promise<void> => {
      const answers = await execute(program);
      if (program.callers > 1 || answers.every((answer) => answer === undefined)) return;
      // The same commands must have the same answers without limits and faults.
      const steps = program.steps.filter((step) => !(step.name in FAULTS));
      const plain = await execute({ ...program, nodes: 1, limits: {}, steps });
      assert.deepEqual({ answers }, { answers: plain });
    };
    // Outside of a soak, a failure must be reported before the time limit of its process.
    let shrinksUntilMs = Infinity;
    const property = fc.asyncProperty(programsOf(model), async (program) => {
      if (performance.now() > shrinksUntilMs) return;
      await judge(program).catch((error: unknown) => {
        if (MODEL_SECONDS === "0") shrinksUntilMs = Math.min(shrinksUntilMs, performance.now() + SHRINK_MS);
        throw error;
      });
    });

    const endMs = performance.now() + 1000 * Number(MODEL_SECONDS);
    const numRuns = MODEL_PATH === undefined ? Number(MODEL_RUNS ?? model.runs) : 1;
    const endOnFailure = MODEL_SHRINK === "0" || MODEL_PATH !== undefined;
    let seed = Number(MODEL_SEED);
    do {
      // Biased arrays are mostly short, and a short program is mostly the start of its cluster.
      const result = await fc.check(property, { seed, numRuns, unbiased: true, endOnFailure, path: MODEL_PATH ?? "" });
      if (result.failed) throw failureOf(result);
      seed += 1;
    } while (performance.now() < endMs);

    t.diagnostic(`${work.programs} programs, ${work.commands} commands, ${work.moves} moves`);
    for (const [condition, count] of Object.entries(conditions.counts)) t.diagnostic(`${condition}: ${count}`);
    // Any few programs may miss a method by chance. The fixed ones must not.
    if (MODEL_SEED !== "1" || numRuns < model.runs) return;
    assert.deepEqual(interfaces.unused, [], `no command has used ${interfaces.unused.join(", ")} with success`);
    assert.ok(model.targets === undefined || work.moves > 0, "no move has succeeded");
  });
}

function failureOf({ seed, counterexample, counterexamplePath, errorInstance }: fc.RunDetails<[Program]>): Error {
  const program = counterexample === null ? "too many programs were skipped" : showProgram(counterexample[0]);
  const message = `MODEL_SEED=${seed} MODEL_PATH=${counterexamplePath} fails with ${program}`;
  return new Error(message, { cause: errorInstance });
}
