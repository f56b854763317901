import { QuorateError } from "@quorate/base";
import { isTransient } from "@quorate/sdk";
import { STUCK_MS } from "../../world/facts/patience.ts";
import type { ScenarioRun } from "./scenario.ts";

/** Repeats a call while it is refused for a passing reason. */
export async function insist<T>(run: ScenarioRun, call: () => Promise<T>): Promise<T> {
  for (const endMs = run.world.nowMs + STUCK_MS; ; await run.world.sleep(100)) {
    try {
      return await call();
    } catch (error) {
      if (!isTransient(error) || (error as QuorateError).outcome !== "not-applied" || run.world.nowMs > endMs)
        throw error;
    }
  }
}

/** Returns the code with which `work` fails; empty if it succeeds. */
export async function codeOf(work: Promise<unknown>): Promise<string> {
  try {
    await work;
    return "";
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return error.code;
  }
}
