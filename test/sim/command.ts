import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { bundle } from "@quorate/sim/mutants";
import { ROOT } from "../runner/find.ts";
import { V8_FLAGS } from "../v8-flags.ts";

let program: Promise<string> | undefined;

/** Returns the arguments with which Node runs the simulator's command. From its sources, each start would take seconds. */
export async function simulatorCommand(): Promise<string[]> {
  if (program === undefined) {
    const folder = mkdtempSync(join(ROOT, ".tests-"));
    process.on("exit", () => rmSync(folder, { recursive: true }));
    program = bundle(folder, "../sim/src/campaign/cli.ts");
  }
  return [...V8_FLAGS, await program];
}
