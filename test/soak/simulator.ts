/** The part of the soak that runs the simulator. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Finding } from "../../sim/src/campaign/findings.ts";
import type { Turns } from "./turns.ts";

/** @param run - runs `npm run sim` with these arguments, and returns its exit code. */
export function soakSimulator(turns: Turns, args: readonly string[], run: (args: readonly string[]) => number): void {
  const folder = mkdtempSync(join(tmpdir(), "quorate-soak-"));
  const file = join(folder, "findings");
  writeFileSync(file, "[]");
  const status = run([...args, "--findings", file]);
  const findings = JSON.parse(readFileSync(file, "utf8")) as Finding[];
  rmSync(folder, { recursive: true });

  turns.failures.push(...findings);
  if (status !== 0 && findings.length === 0)
    turns.addFailure(`npm run sim -- ${args.join(" ")}`, "its process failed: see above");
}
