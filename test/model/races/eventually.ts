import assert from "node:assert/strict";
import type { Run } from "../harness/run.ts";

/** Longer than all faults and backoffs that can meet one piece of work. */
export const LIMIT_MS = 40_000;

/** Repeats `check` with growing pauses, until its assertions hold. Throws the last failure if they never do. */
export async function eventually({ world }: Run, check: () => unknown, limitMs: number = LIMIT_MS): Promise<void> {
  const endMs = world.nowMs + limitMs;
  for (let pauseMs = 40; ; pauseMs *= 2) {
    try {
      await check();
      return;
    } catch (error) {
      if (!(error instanceof assert.AssertionError) || world.nowMs >= endMs) throw error;
    }
    await world.sleep(Math.min(pauseMs, endMs - world.nowMs));
  }
}
