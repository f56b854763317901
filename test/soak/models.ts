/** The parts of the soak that run the models of `test/model` on new programs. Each file has its own turns. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { WorldName } from "../model/harness/program.ts";
import type { Report } from "../model/harness/report.ts";
import type { FoundModel } from "./find-models.ts";
import { Tally } from "./tally.ts";
import type { Turns, Variables } from "./turns.ts";

/** A turn starts a process, which a shorter one does not pay for. The test runner stops one after ten minutes. */
const TURN_SECONDS = { min: 15, max: 200 };

interface ModelFile {
  readonly path: string;
  readonly modelCount: number;
}

type RunTurn = (file: ModelFile, limits: Variables) => Promise<Report[]>;

function filesOf(models: readonly FoundModel[], world: WorldName): ModelFile[] {
  const paths = models.filter((model) => model.world === world).map(({ path }) => path);
  return [...new Set(paths)].map((path) => ({ path, modelCount: paths.filter((each) => each === path).length }));
}

/** Runs `quota` programs of each model, and then further ones until `endMs`. Returns the lines of a summary. */
export async function soakModels(
  turns: Turns,
  models: readonly FoundModel[],
  world: WorldName,
  quota: number,
  endMs: number,
): Promise<string[]> {
  const files = filesOf(models, world);
  const tally = new Tally();
  const run: RunTurn = async (file, settings) => {
    const reports = await runTurn(turns, world, file, settings);
    for (const report of reports) tally.add(report);
    return reports;
  };
  const waiting = [...files];
  await turns.onEachJob(async () => {
    while (waiting.length > 0) await meetQuota(waiting.shift()!, quota, run);
  });
  await useTime(turns, files, endMs, run);
  return tally.describe();
}

/** A slow machine needs more turns. */
async function meetQuota(file: ModelFile, quota: number, run: RunTurn): Promise<void> {
  const seconds = (TURN_SECONDS.max / file.modelCount).toFixed(1);
  for (let missing = quota; missing > 0;) {
    const reports = await run(file, { MODEL_RUNS: String(missing), MODEL_SECONDS: seconds });
    // The process has died, which fails the soak.
    if (reports.length < file.modelCount) return;
    missing -= Math.min(...reports.map(({ programs, failures }) => programs + failures.length));
  }
}

/** Shares the time until `endMs` among the models. */
async function useTime(turns: Turns, files: readonly ModelFile[], endMs: number, run: RunTurn): Promise<void> {
  const secondsLeft = (): number => Math.max(0, endMs - performance.now()) / 1000;
  // The mean time that a turn takes beyond its share, to start its process and to end its last program.
  let [overrunSeconds, turnCount] = [0, 0];
  while (turns.jobs * secondsLeft() > files.length * TURN_SECONDS.min) {
    const waiting = [...files];
    await turns.onEachJob(async () => {
      while (waiting.length > 0) {
        const modelsLeft = waiting.reduce((sum, { modelCount }) => sum + modelCount, 0);
        const usableSeconds = Math.max(0, turns.jobs * secondsLeft() - waiting.length * overrunSeconds);
        const file = waiting.shift()!;
        const limit = Math.min(secondsLeft(), TURN_SECONDS.max) / file.modelCount;
        const seconds = Math.min(usableSeconds / modelsLeft, limit);
        const plannedEndMs = performance.now() + 1000 * seconds * file.modelCount;
        await run(file, { MODEL_SECONDS: seconds.toFixed(1) });
        overrunSeconds += ((performance.now() - plannedEndMs) / 1000 - overrunSeconds) / ++turnCount;
      }
    });
  }
}

async function runTurn(turns: Turns, world: WorldName, file: ModelFile, limits: Variables): Promise<Report[]> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-soak-"));
  const reportFile = join(folder, "reports");
  writeFileSync(reportFile, "");
  const settings = { MODEL_WORLD: world, ...limits };
  const { command, hasPassed } = await turns.run([file.path], settings, { MODEL_REPORT: reportFile });
  const lines = readFileSync(reportFile, "utf8").split("\n").filter(Boolean);
  rmSync(folder, { recursive: true });

  const reports = lines.map((line) => JSON.parse(line) as Report);
  const failures = reports.flatMap((report) => report.failures);
  for (const { seed, kind, error } of failures) {
    const repetition = `MODEL_WORLD=${world} QUORATE_SEED=${seed} MODEL_RUNS=1 npm test -- ${file.path}`;
    turns.addFailure(repetition, error.split("\n")[0]!, kind);
  }
  const isExplained = hasPassed || failures.length > 0;
  if (!isExplained || reports.length < file.modelCount) turns.addFailure(command, "its process failed: see above");
  return reports;
}
