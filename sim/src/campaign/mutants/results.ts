import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import type { Control, HuntResult } from "./hunt.ts";

/** All results so far. They are saved to a file after each step. */
export interface Results {
  readonly format: 2;
  /** The result of the unpatched sources; null if they were not simulated. */
  readonly clean: Control | null;
  readonly mutants: readonly HuntResult[];
}

/**
 * Reads the results from a file. Returns empty results if the file does not exist.
 *
 * @throws Error if the file has another format.
 */
export function readResults(file: string): Results {
  if (file === "" || !existsSync(file)) return { format: 2, clean: null, mutants: [] };
  const results = JSON.parse(readFileSync(file, "utf8")) as Partial<Results>;
  if (results.format !== 2 || !Array.isArray(results.mutants)) throw new Error(`${file} holds no results of mutants`);
  return results as Results;
}

/** Writes the results atomically, so that an interruption loses no earlier result. */
export function writeResults(file: string, results: Results): void {
  if (file === "") return;
  writeFileSync(`${file}.new`, `${JSON.stringify(results, null, 2)}\n`);
  renameSync(`${file}.new`, file);
}

/** Returns the results with `result` in place of an earlier one for the same mutant. */
export function withResult(results: Results, result: HuntResult): Results {
  return { ...results, mutants: [...results.mutants.filter(({ id }) => id !== result.id), result] };
}
