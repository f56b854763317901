/** The part of the soak that runs the property tests. The files of a folder share a turn, and so a warm process. */
import { relative, sep } from "node:path";
import { hasProperties, TEST_FOLDER, testFilesUnder } from "../runner/find.ts";
import type { Turns } from "./turns.ts";

/** The models have parts of their own. */
function findFolders(): string[] {
  const folders = testFilesUnder(TEST_FOLDER)
    .filter(hasProperties)
    .map((file) => relative(TEST_FOLDER, file).split(sep)[0]!);
  return [...new Set(folders)].filter((folder) => folder !== "model");
}

/** Gives each folder `quota` turns, and begins further ones until `endMs`. Returns the lines of a summary. */
export async function soakProperties(turns: Turns, quota: number, endMs: number): Promise<string[]> {
  const folders = findFolders();
  const counts = new Map(folders.map((folder) => [folder, 0]));
  // A short soak does not reach all folders, so each begins at another one.
  let next = turns.firstSeed;
  await turns.onEachJob(async () => {
    while (next - turns.firstSeed < quota * folders.length || performance.now() < endMs) {
      const folder = folders[next++ % folders.length]!;
      const { command, hasPassed } = await turns.run(["--fresh", folder]);
      counts.set(folder, counts.get(folder)! + 1);
      if (!hasPassed) turns.addFailure(command, "its failed tests are listed above");
    }
  });
  return [`Turns of the property tests: ${[...counts].map(([folder, count]) => `${folder} ${count}`).join(", ")}`];
}
