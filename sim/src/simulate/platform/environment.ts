/** Gives a simulated process its own properties on the real `process`, where Node's modules read them too. */
import { findContext, findProcess, type RunScope, type VirtualPlatform } from "./context.ts";
import { realProcess } from "./real-process.ts";

type Name = "env" | "argv" | "execArgv" | "cwd";
type Properties = Partial<Record<Name, unknown>>;

const ownProperties = new WeakMap<VirtualPlatform, Properties>();
const replacedIn = new WeakMap<RunScope, Set<Name>>();

/** Lets the calling life see a copy of the test's variables with these changes. Undefined removes a variable. */
export function setEnvironment(changes: Readonly<NodeJS.ProcessEnv>): void {
  const variables = Object.entries({ ...process.env, ...changes }).filter(([, value]) => value !== undefined);
  setOwnProperties({ env: Object.fromEntries(variables) });
}

/** Only the calling life sees these values. */
export function setOwnProperties(properties: Properties): void {
  const { run, process: life } = findContext()!;
  const replaced = replacedIn.get(run) ?? new Set();
  replacedIn.set(run, replaced);
  ownProperties.set(life!, { ...ownProperties.get(life!), ...properties });
  for (const name of Object.keys(properties) as Name[]) {
    if (replaced.has(name)) continue;
    replaced.add(name);
    for (const target of new Set([process, realProcess])) run.cleanups.add(replaceProperty(target, name));
  }
}

/** Returns the function that restores it. */
function replaceProperty(target: NodeJS.Process, name: Name): () => void {
  const shared: Properties = { [name]: target[name] };
  const findHolder = (): Properties => {
    const life = findProcess();
    const own = life && ownProperties.get(life);
    return own !== undefined && name in own ? own : shared;
  };
  Object.defineProperty(target, name, {
    get: () => findHolder()[name],
    set(value: unknown) {
      findHolder()[name] = value;
    },
  });
  return () => void Object.defineProperty(target, name, { value: shared[name], writable: true });
}
