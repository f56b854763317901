/**
 * The platform's `setTimeout`. It needs a type here, because the compiler does not know timers in
 * this folder: simulated code must not use them. It is taken before the traps of a run replace it.
 */
const { setTimeout } = globalThis as unknown as { setTimeout(this: void, run: () => void, afterMs: number): unknown };

/**
 * Resolves in a new task of the platform's event loop. A program must wait for this between two
 * runs. Otherwise it would keep all objects of all its runs in memory.
 *
 * The reason is that some functions of the platform, such as `AbortSignal.any`, read WeakRefs.
 * JavaScript keeps the target of a WeakRef in memory from such a read until the current task ends.
 * A run consists of microtasks only, so it never ends the task by itself.
 */
export function nextTask(): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, 0);
  });
}
