/**
 * A few functions of `node:fs` bypass its binding, so the functions themselves must be patched. But libraries store them
 * when they are loaded, and so does Node's own `cp`. So each is replaced for good by a forwarder, which calls the
 * function in a table. A run patches that table.
 */
import type fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import type { Method } from "../patches.ts";

export const IMPORT_FIRST =
  "That function was stored before the simulator was loaded: import quorate/sim before other modules";

/** All copies of the simulator share the table, because Jest loads one for each test file. */
const TABLE = Symbol.for("quorate.sim.fileFunctions");

/** Returns the table to patch in place of `target`. */
export function forward(target: typeof fs | typeof fs.promises, names: readonly string[]): object {
  if (!Object.hasOwn(target, TABLE)) Object.defineProperty(target, TABLE, { value: {} });
  const table = Reflect.get(target, TABLE) as Record<string, Method>;
  for (const name of names.filter((each) => !(each in table))) {
    const original = Reflect.get(target, name) as Method;
    const apply = (_original: Method, self: unknown, values: unknown[]): unknown => table[name]!.apply(self, values);
    table[name] = original;
    Reflect.set(target, name, new Proxy(original, { apply }));
  }
  syncBuiltinESMExports();
  return table;
}
