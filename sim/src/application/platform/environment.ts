/** Gives a simulated process its own `process.env`. */
import { findContext, findProcess, type RunScope, type VirtualPlatform } from "./context.ts";

const environments = new WeakMap<VirtualPlatform, NodeJS.ProcessEnv>();
const replacedIn = new WeakSet<RunScope>();

/** Lets the calling life see a copy of the test's variables with these changes. Undefined removes a variable. */
export function setEnvironment(changes: Readonly<NodeJS.ProcessEnv>): void {
  const { run, process: life } = findContext()!;
  const variables = Object.entries({ ...process.env, ...changes }).filter(([, value]) => value !== undefined);
  environments.set(life!, Object.fromEntries(variables));
  if (replacedIn.has(run)) return;
  replacedIn.add(run);
  run.cleanups.add(replaceEnv());
}

/** Returns the function that restores it. */
function replaceEnv(): () => void {
  let shared = process.env;
  Object.defineProperty(process, "env", {
    get() {
      const life = findProcess();
      return (life && environments.get(life)) ?? shared;
    },
    set(value: NodeJS.ProcessEnv) {
      const life = findProcess();
      if (life !== undefined && environments.has(life)) environments.set(life, value);
      else shared = value;
    },
  });
  return () => void Object.defineProperty(process, "env", { value: shared, writable: true });
}
