import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Frees all objects that only a `WeakRef` still reaches. */
export async function collectGarbage(): Promise<void> {
  // JavaScript keeps the target of a new WeakRef until the current task has ended.
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
}
