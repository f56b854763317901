import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";

import { bundle } from "../../../sim/src/campaign/mutants/bundle.ts";
import { patched, ROOT } from "../../../sim/src/campaign/mutants/plant.ts";
import type { Bug } from "./bugs.ts";

/** The explorer's result for an engine with a planted bug. */
export interface PlantedRun {
  readonly states: number;
  readonly seconds: number;
  readonly complete: boolean;
  /** Number of different violated invariants. `violated` has the first violation of each. */
  readonly violations: number;
  readonly violated: readonly {
    readonly invariant: string;
    readonly why: string;
    readonly trace: readonly string[];
  }[];
}

/**
 * Runs the explorer on a copy of the engine with the bug planted. `more`: arguments appended to
 * those of the bug's scope.
 */
export async function explorePlanted(bug: Bug, more: readonly string[]): Promise<PlantedRun> {
  const replaced = new Map<string, string>();
  for (const patch of bug.patches) {
    const path = join(ROOT, patch.file);
    replaced.set(path, patched(replaced.get(path) ?? readFileSync(path, "utf8"), patch));
  }
  const folder = mkdtempSync(join(tmpdir(), "quorate-explore-"));
  try {
    const program = await bundle(folder, join(ROOT, "test/paxos/explore/search.ts"), { replaced });
    const args = [program, ...bug.scope, ...more, "--json"];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
    const [out, complaints] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
    if (!out.startsWith("{")) throw new Error(`the explorer printed no result: ${complaints}`);
    return JSON.parse(out) as PlantedRun;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
