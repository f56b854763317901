/** Counts the work of one call. Unlike its time, this hardly differs between two runs, so small losses show. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { THIS_CHECKOUT } from "./checkout.ts";

export const COUNTED: readonly string[] = ["put", "get", "call", "change", "transfer"];
const CAUSES = 12;

/** The argument of counted-calls.mjs, as JSON. It prints a line of JSON for each operation. */
export interface CountPlan {
  readonly checkout: string;
  readonly folder: string;
  readonly operations: readonly string[];
  readonly callers: number;
  readonly waves: number;
}

/** For one call, in three nodes and their client. */
interface Count {
  readonly operation: string;
  readonly bytes: number;
  readonly byFunction: Readonly<Record<string, number>>;
}

/** @param against - another built checkout. The result then names the functions that this one calls more often. */
export function countWork(plan: Omit<CountPlan, "checkout">, against: string | undefined): object {
  const unknown = plan.operations.find((name) => !COUNTED.includes(name));
  if (unknown !== undefined) throw new Error(`--only ${unknown}: the calls are ${COUNTED.join(", ")}`);
  const own = count({ ...plan, checkout: THIS_CHECKOUT });
  const others = against === undefined ? [] : count({ ...plan, checkout: resolve(against) });
  const rows = own.map((each, index) => {
    const other = others[index];
    return { operation: each.operation, ...totalsOf(each), ...(other && { other: totalsOf(other) }) };
  });
  return { rows, causes: own.map((each, index) => ({ [each.operation]: findCauses(each, others[index]) })) };
}

function count(plan: CountPlan): readonly Count[] {
  const folder = mkdtempSync(join(resolve(plan.folder), "quorate-test-counts-"));
  try {
    const args = [fileURLToPath(new URL("counted-calls.mjs", import.meta.url)), JSON.stringify({ ...plan, folder })];
    const lines = execFileSync(process.execPath, args, { encoding: "utf8", maxBuffer: Infinity }).trim().split("\n");
    return lines.map((line) => JSON.parse(line) as Count);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function totalsOf({ bytes, byFunction }: Count): object {
  const functionCalls = Object.values(byFunction).reduce((sum, calls) => sum + calls);
  return { functionCalls: Math.round(functionCalls), allocatedBytes: Math.round(bytes) };
}

/** Functions count by their name alone, because releases have different files. */
function findCauses(own: Count, other: Count | undefined): string {
  const added = new Map<string, number>();
  const add = ({ byFunction }: Count, sign: number): void => {
    for (const [place, calls] of Object.entries(byFunction)) {
      const name = place.slice(place.indexOf(" ") + 1).replace(/\d+$/u, "") || "(anonymous)";
      added.set(name, (added.get(name) ?? 0) + sign * calls);
    }
  };
  add(own, 1);
  if (other !== undefined) add(other, -1);
  const largest = [...added].sort(([, one], [, another]) => another - one).slice(0, CAUSES);
  return largest.map(([name, calls]) => `${name} ${calls.toFixed(1)}`).join(", ");
}
