/**
 * Defines a model test. `docs/internals/model-tests.md` says how to write one.
 *
 * - `QUORATE_SEED=7`: other programs than the fixed ones
 * - `MODEL_WORLD=small`, `MODEL_WORLD=cluster`: only that world
 * - `MODEL_RUNS=500`: that many programs
 * - `MODEL_SECONDS=60`: one program of each seed from `QUORATE_SEED` on, for that long, or until `MODEL_RUNS` have run.
 *   Failures are listed, not shrunk.
 * - `MODEL_PATH=3:0:1`: only the shrunk program that a failure has printed
 * - `MODEL_SHRINK=0`: reports the first failure as it is
 * - `MODEL_REPORT=file`: with `MODEL_SECONDS`, appends a `Report` to the file, as a line of JSON
 * - `MODEL_LIST=1`: only fills `DECLARED_MODELS`, and runs nothing
 */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { relative } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";
import * as fc from "fast-check";
import { IS_ABRIDGED } from "../../abridged.ts";
import { checkProperty } from "../../runner/check-property.ts";
import { ROOT, testFilesNamed } from "../../runner/find.ts";
import { randomOfSeed } from "../../seeded-random.ts";
import { Conditions } from "./conditions.ts";
import { Interfaces } from "./interfaces.ts";
import {
  isFault,
  type Program,
  type ProgramShape,
  programsOf,
  showProgram,
  smallProgramsOf,
  type WorldName,
} from "./program.ts";
import type { Report } from "./report.ts";
import { type Component, Run } from "./run.ts";
import { classOfError } from "./time-bounds.ts";

interface RunCounts {
  /** The number of programs before a release. CI runs a sample of them. */
  readonly runs: number;
  /** How many of them `npm test` runs. */
  readonly quickRuns: number;
  /** How many more of them CI runs. The default is a fifth of the rest, rounded up. */
  readonly sampledRuns?: number | undefined;
}

/** The shape and the counts at the top are those of whole clusters. */
export interface ModelTest extends Component, ProgramShape {
  /** The number of programs before a release. With 0, the model has only the small world. */
  readonly runs: number;
  /** How many of them `npm test` runs. The default is 0, or 2 if the model has no small world. */
  readonly quickRuns?: number;
  /** How many more of them CI runs. The default is a fifth of the rest, rounded up. */
  readonly sampledRuns?: number;
  /** The same for the small world, which shares `commands`, `limits` and `isCalm`. False if the model needs disks. */
  readonly small?: false | Partial<RunCounts & Omit<ProgramShape, "stepsMin">>;
  /** Lets a soak run the model on whole clusters, although `runs` is 0. */
  readonly soaksClusters?: boolean;
  /** False if another model uses all methods of the same objects, so that these programs need not. */
  readonly usesAll?: boolean;
  /** Rare states in which bugs hide. `run.hit` records that one holds. The soak lists those that never held. */
  readonly conditions?: readonly string[];
  /** Fixed programs, by what happens in them: cases that the few quick programs lack, and pins, as a failure prints them. */
  readonly examples?: Readonly<Record<string, Example | Program>>;
}

/** A model with a world of its own. It draws its program while it runs, so a failure is not shrunk. */
interface SeededModel {
  /** The number of programs before a release. `npm test` runs none. */
  readonly runs: number;
  readonly conditions: readonly string[];
  /** Runs one program, and calls `hit` for each condition that holds in it. */
  run(random: () => number, hit: (condition: string) => void): Promise<void>;
}

export interface DeclaredModel {
  readonly name: string;
  readonly world: WorldName;
}

/** The models of all files that this process has imported, once for each of their worlds. The soak reads this list. */
export const DECLARED_MODELS: DeclaredModel[] = [];

/** One caller runs the commands; by default, on one node of the small world. */
interface Example extends Partial<Omit<Program, "steps" | "callers">> {
  readonly commands: readonly (readonly [name: string, ...parameters: unknown[]])[];
}

/** The programs of a model in one world. */
interface Plan extends RunCounts {
  readonly world: WorldName;
  readonly programs: fc.Arbitrary<Program>;
  /** Whether the fixed programs together must use every method. */
  readonly usesAll: boolean;
}

/** Returns the command line that runs the model in its world with these variables. */
type CommandFor = (settings: string) => string;

const SMALL_RUNS: RunCounts = { runs: 8, quickRuns: 2 };
const SHRINK_MS = 60_000;
const FIXED_SEED = 1;
const { QUORATE_SEED, MODEL_WORLD, MODEL_RUNS, MODEL_SECONDS, MODEL_PATH, MODEL_SHRINK, MODEL_REPORT } = process.env;
const IS_LISTING = process.env["MODEL_LIST"] !== undefined;
/** Whether this is the abridged run of `test/model/long`, which repeats nothing that `npm test` runs. */
const IS_SAMPLE =
  IS_ABRIDGED && process.env["MODEL_LONG"] !== undefined && (QUORATE_SEED ?? MODEL_RUNS ?? MODEL_SECONDS) === undefined;
const SAMPLED_SHARE = 1 / 5;

/** Runs the programs of one model, and counts what they have reached. */
class Trial {
  readonly interfaces = new Interfaces();
  readonly conditions: Conditions;
  readonly work = { programs: 0, commands: 0, moves: 0 };
  readonly #model: ModelTest;
  readonly #programs: fc.Arbitrary<Program>;

  constructor(model: ModelTest, programs: fc.Arbitrary<Program>) {
    this.#programs = programs;
    this.#model = model;
    this.conditions = new Conditions(model.conditions);
  }

  /** @param shrinkMs - a failure must be reported before the time limit of its process. */
  check(seed: number, numRuns: number, shrinkMs: number, path = ""): Promise<fc.RunDetails<[Program]>> {
    let shrinksUntilMs = Infinity;
    const property = fc.property(this.#programs, async (program) => {
      if (performance.now() > shrinksUntilMs) return;
      await this.#judge(program).catch((error: unknown) => {
        const isSkipped = fc.PreconditionFailure.isFailure(error);
        if (!isSkipped) shrinksUntilMs = Math.min(shrinksUntilMs, performance.now() + shrinkMs);
        throw error;
      });
    });
    // Biased arrays are mostly short, and a short program is mostly the start of its cluster.
    return checkProperty(property, { seed, numRuns, plugins: [fc.unbiased()], endOnFailure: shrinkMs === 0, path });
  }

  /** Runs the one program of this seed, and throws its failure without shrinking it. */
  async runSeed(seed: number): Promise<void> {
    const { failed, errorInstance } = await this.check(seed, 1, 0);
    if (failed) throw (errorInstance as Error | null) ?? new Error("too many programs were skipped");
  }

  async #judge(program: Program): Promise<void> {
    const answers = await this.#execute(program);
    this.conditions.endRun();
    this.work.programs += 1;
    this.work.commands += answers.length;
    if (program.callers > 1 || answers.every((answer) => answer === undefined)) return;
    // The same commands must have the same answers without limits and faults.
    const steps = program.steps.filter((step) => !isFault(step));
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

/** Registers a test for each world of the model. */
export function testModel(name: string, model: ModelTest): void {
  assert.ok([undefined, "small", "cluster"].includes(MODEL_WORLD), "MODEL_WORLD must be small or cluster");
  const { small = {}, runs, quickRuns = small === false ? 2 : 0, sampledRuns } = model;
  if (small !== false) {
    const { commands, limits, isCalm } = model;
    const programs = smallProgramsOf({ commands, limits, isCalm, ...small });
    testInWorld(name, model, { ...SMALL_RUNS, ...small, world: "small", programs, usesAll: model.usesAll ?? true });
  }
  if (runs > 0 || model.soaksClusters === true)
    testInWorld(name, model, {
      runs,
      quickRuns,
      sampledRuns,
      world: "cluster",
      programs: programsOf(model),
      usesAll: !small,
    });
  if (IS_LISTING || IS_SAMPLE || (QUORATE_SEED ?? MODEL_WORLD) !== undefined) return;
  for (const [what, example] of Object.entries(model.examples ?? {})) {
    if ("steps" in example) testPin(`${name}, if ${what}`, model, example);
    else testExample(`${name}, if ${what}`, model, example);
  }
}

/** Registers a test for a model with a world of its own. A soak gives it the quota of the models on whole clusters. */
export function testSeededModel(name: string, model: SeededModel): void {
  DECLARED_MODELS.push({ name, world: "cluster" });
  const isWanted = (process.env["MODEL_LONG"] ?? QUORATE_SEED ?? MODEL_RUNS ?? MODEL_SECONDS) !== undefined;
  if (IS_LISTING || !isWanted || MODEL_WORLD === "small") return;
  test(name, async () => {
    const conditions = new Conditions(model.conditions);
    const runSeed = async (seed: number): Promise<void> => {
      await model.run(randomOfSeed(seed), conditions.beginRun());
      conditions.endRun();
    };
    const runs = IS_SAMPLE ? Math.ceil(model.runs * SAMPLED_SHARE) : model.runs;
    const runsMax = Number(MODEL_RUNS ?? (MODEL_SECONDS === undefined ? runs : Infinity));
    await runSeeds(name, conditions, runsMax, runSeed, (settings) => `${settings} npm test -- ${findFileOf(name)}`);
  });
}

function testPin(testName: string, model: ModelTest, program: Program): void {
  test(testName, () => new Trial(model, fc.constant(program)).runSeed(FIXED_SEED));
}

function testExample(testName: string, model: ModelTest, { commands, ...changes }: Example): void {
  const steps = commands.map(([name, ...parameters]) => ({ name, parameters, lane: 0, pauseMs: 0 }));
  const plain: Program = { world: "small", seed: FIXED_SEED, nodes: 1, callers: 1, routes: [], limits: {}, steps };
  const program = { ...plain, ...changes };
  test(testName, async () => {
    await new Run(program, model, new Interfaces(), new Conditions(model.conditions)).execute();
  });
}

/** Returns the index of the first program to run, and the number of programs. */
function chooseRuns({ runs, quickRuns, sampledRuns }: RunCounts, isLong: boolean): { first: number; runs: number } {
  if (IS_SAMPLE) return { first: quickRuns, runs: sampledRuns ?? Math.ceil((runs - quickRuns) * SAMPLED_SHARE) };
  return { first: 0, runs: Number(MODEL_RUNS ?? (isLong || QUORATE_SEED !== undefined ? runs : quickRuns)) };
}

function testInWorld(modelName: string, model: ModelTest, plan: Plan): void {
  DECLARED_MODELS.push({ name: modelName, world: plan.world });
  if (IS_LISTING) return;
  const isLong = process.env["MODEL_LONG"] !== undefined;
  const seed = Number(QUORATE_SEED ?? FIXED_SEED);
  const { first, runs } = chooseRuns(plan, isLong);
  if ((MODEL_WORLD ?? plan.world) !== plan.world || (runs === 0 && MODEL_SECONDS === undefined)) return;
  const name = plan.world === "small" ? `${modelName}, in the small world` : modelName;
  const commandFor = (settings: string): string =>
    `MODEL_WORLD=${plan.world} ${settings} npm test -- ${findFileOf(modelName)}`;
  test(name, async (t) => {
    const trial = new Trial(model, plan.programs);
    const before = process.cpuUsage();
    if (MODEL_SECONDS === undefined) await runPrograms(trial, seed, first, runs, commandFor);
    else
      await runSeeds(name, trial.conditions, Number(MODEL_RUNS ?? Infinity), (each) => trial.runSeed(each), commandFor);

    const { work, conditions, interfaces } = trial;
    const { user, system } = process.cpuUsage(before);
    const seconds = ((user + system) / 1e6).toFixed(1);
    t.diagnostic(`${work.programs} programs, ${work.commands} commands, ${work.moves} moves, ${seconds} CPU seconds`);
    if (!isLong && QUORATE_SEED === undefined) return;
    for (const [condition, count] of Object.entries(conditions.counts)) t.diagnostic(`${condition}: ${count}`);
    // Any few programs may miss a method by chance. The fixed ones must not.
    if (!plan.usesAll || seed !== FIXED_SEED || runs < plan.runs || (MODEL_PATH ?? MODEL_SECONDS) !== undefined) return;
    assert.deepEqual(interfaces.unused, [], `no command has used ${interfaces.unused.join(", ")} with success`);
    assert.ok(model.targets === undefined || work.moves > 0, "no move has succeeded");
  });
}

/** The tests run as bundles, so a stack does not name the file. */
function findFileOf(modelName: string): string {
  const file = testFilesNamed("model").find((each) => readFileSync(each, "utf8").includes(`("${modelName}"`));
  return file === undefined ? "model" : relative(ROOT, file);
}

async function runPrograms(
  trial: Trial,
  seed: number,
  first: number,
  runs: number,
  commandFor: CommandFor,
): Promise<void> {
  // A path of one number makes fast-check skip that many programs.
  const result = await (MODEL_PATH === undefined
    ? trial.check(seed, runs, MODEL_SHRINK === "0" ? 0 : SHRINK_MS, first === 0 ? "" : String(first))
    : trial.check(seed, 1, 0, MODEL_PATH));
  if (!result.failed) return;
  const { counterexample, counterexamplePath, errorInstance } = result;
  const program = counterexample === null ? "too many programs were skipped" : showFailed(counterexample[0]);
  throw new Error(`${commandFor(`QUORATE_SEED=${seed} MODEL_PATH=${counterexamplePath}`)} fails with ${program}`, {
    cause: errorInstance,
  });
}

function showFailed(program: Program): string {
  const literal = fc.stringify(program).replaceAll("__proto__:null,", "");
  return `${showProgram(program)}\nTo pin this program, add it to the model's \`examples\`:\n${literal}`;
}

/** Runs consecutive seeds until `runsMax` have run or `MODEL_SECONDS` are over, but at least one. Then reports all failures. */
async function runSeeds(
  name: string,
  conditions: Conditions,
  runsMax: number,
  runSeed: (seed: number) => Promise<void>,
  commandFor: CommandFor,
): Promise<void> {
  const firstSeed = Number(QUORATE_SEED ?? FIXED_SEED);
  const endMs = performance.now() + 1000 * Number(MODEL_SECONDS ?? Infinity);
  const failures: Report["failures"][number][] = [];
  let programs = 0;
  for (let seed = firstSeed; seed < firstSeed + runsMax && (seed === firstSeed || performance.now() < endMs); seed++) {
    try {
      await runSeed(seed);
      programs += 1;
    } catch (error) {
      failures.push({ seed, kind: classOfError(error), error: inspect(error) });
    }
  }
  const report: Report = { name, programs, conditions: conditions.counts, failures };
  if (MODEL_REPORT !== undefined) appendFileSync(MODEL_REPORT, `${JSON.stringify(report)}\n`);
  const lines = failures.map(
    ({ seed, error }) => `${commandFor(`QUORATE_SEED=${seed} MODEL_RUNS=1`)} fails with ${error}`,
  );
  assert.ok(failures.length === 0, lines.join("\n"));
}
