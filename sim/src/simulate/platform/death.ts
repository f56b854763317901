/**
 * Stops the code of a process that dies in the middle of it. JavaScript can do that only by an exception.
 *
 * An exit stops it at once. After a fatal send, it stops before its next `await`: the statements in between may update the
 * variables of the test's checks, which would otherwise report a violation that never happened.
 *
 * In a module, the loader guards each place where the code could go on: `catch`, `finally`, `await` and the callbacks of
 * promises. A function of the test has no guards, so the send itself throws if that has the same effect.
 */
import type { PlatformFunction } from "../../world/traps.ts";
import { contexts, findProcess, outsideOfRun, type VirtualPlatform } from "./context.ts";
import { isAboutToAwait } from "./next-await.ts";

const halted = new WeakSet<VirtualPlatform>();
const guarded = new WeakSet<VirtualPlatform>();

/** The calling process must be dead, or its run over. */
export function halt(): never {
  const { process, run } = contexts.getStore()!;
  halted.add(process!);
  run.hasHalted = true;
  const error = new Error("This simulated process has ended. Do not handle this error: throw it again.");
  throw Object.assign(error, { code: "PROCESS_ENDED" });
}

/** What such a process throws or claims is only an effect of its halt. */
export function isHalted(process: VirtualPlatform | undefined = findProcess()): boolean {
  return process !== undefined && halted.has(process);
}

/** Called at the end of `step`, in which its caller may have died. It throws only once, or a retry loop would never end. */
export function haltIfDead(step: PlatformFunction): void {
  const process = findProcess();
  if (process === undefined || process.isAlive() || halted.has(process)) return;
  if (!guarded.has(process) && outsideOfRun(() => isAboutToAwait(step))) halt();
}

/** The guards in the modules of the calling process. Others, such as an invariant, may still call its functions. */
export class DeathGuard {
  readonly #process = findProcess();
  readonly #run = contexts.getStore()?.run;

  constructor() {
    if (this.#process !== undefined) guarded.add(this.#process);
  }

  pass<T>(value?: T): T | undefined {
    const hasEnded = this.#process !== undefined && (this.#run!.isOver || !this.#process.isAlive());
    if (hasEnded && contexts.getStore()?.process === this.#process) halt();
    return value;
  }

  wrap<T>(callback: T): T {
    if (typeof callback !== "function") return callback;
    return new Proxy(callback, {
      apply: (target, self, values) => Reflect.apply(this.pass(target)!, self, values) as unknown,
    });
  }
}
