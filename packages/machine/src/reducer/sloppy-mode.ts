/**
 * Finds out whether the code of a reducer may run outside of strict mode, as in a CommonJS file without
 * "use strict". The answer only decides how changes of the state are noticed, so it may differ between
 * replicas.
 */

interface CallSite {
  getFunction(): unknown;
  getThis(): unknown;
}

/** Whether the code that called `callee`, which is running, is sloppy. True if the engine cannot tell. */
export function hasSloppyCaller(callee: unknown): boolean {
  const settings = { prepareStackTrace: (_error: unknown, sites: unknown) => sites, stackTraceLimit: 1 };
  const before = Object.keys(settings).map((name) => [name, Reflect.get(Error, name) as unknown] as const);
  const holder: { stack?: unknown } = {};
  try {
    for (const [name, value] of Object.entries(settings)) Reflect.set(Error, name, value);
    (Error as { captureStackTrace?(holder: object, callee: unknown): void }).captureStackTrace?.(holder, callee);
    const site = Array.isArray(holder.stack) ? (holder.stack[0] as CallSite | undefined) : undefined;
    // The stack trace API hides the function and the receiver of a strict frame.
    return site === undefined || site.getFunction() !== undefined || site.getThis() !== undefined;
  } finally {
    for (const [name, value] of before) Reflect.set(Error, name, value);
  }
}

/** True for a sloppy `function`. Arrows and methods do not show their mode. */
export function isSloppyFunction(value: unknown): boolean {
  try {
    return typeof value === "function" && Reflect.get(value, "caller") !== undefined;
  } catch {
    // Reading `caller` of any other function throws.
    return false;
  }
}
