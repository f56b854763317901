/**
 * Gives each life its own environment, standard streams and console. They are properties of the real `process` and
 * `globalThis`, so that Node's modules and the libraries of the test find them too.
 */
import { findContext, findProcess, outsideOfRun, type VirtualPlatform } from "./context.ts";
import { createConsole, createInput, OutputStream } from "./output.ts";
import { applyPatches, divertProperty } from "./patches.ts";
import { realProcess } from "./real-process.ts";
import { createVariables, variablePatches } from "./variables.ts";

const OF_PROCESS = ["env", "argv", "execArgv", "cwd", "stdin", "stdout", "stderr"] as const;

type Name = (typeof OF_PROCESS)[number] | "console";
type Properties = Partial<Record<Name, unknown>>;

const ownProperties = new WeakMap<VirtualPlatform, Properties>();

/** Returns the function that restores the real properties. */
export function divertOwnProperties(): () => void {
  const undos = [
    ...[...new Set([process, realProcess])].flatMap((target) =>
      OF_PROCESS.map((name) => divertProperty(target, name, findProperties)),
    ),
    divertProperty(globalThis, "console", findProperties),
    applyPatches(variablePatches),
  ];
  return () => {
    for (const undo of undos) undo();
  };
}

/** Changes the variables of the calling life, which begin as a copy of the test's. Undefined removes a variable. */
export function setEnvironment(changes: Readonly<NodeJS.ProcessEnv>): void {
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined) Reflect.deleteProperty(process.env, name);
    else process.env[name] = value;
  }
}

/** Only the calling life sees these values. */
export function setOwnProperties(properties: Properties): void {
  Object.assign(findProperties()!, properties);
}

function findProperties(): Properties | undefined {
  const life = findProcess();
  if (life === undefined) return undefined;
  return ownProperties.getOrInsertComputed(life, createProperties);
}

function createProperties({ identity }: VirtualPlatform): Properties {
  const properties: Properties = {};
  const copyVariables = (): NodeJS.ProcessEnv => outsideOfRun(() => ({ ...process.env }));
  defineLazily(properties, "stdin", createInput);
  // `begin` may set variables for the processes.
  if (identity !== undefined) defineLazily(properties, "env", () => createVariables(findContext()!, copyVariables()));
  if (identity?.print !== undefined) {
    defineLazily(properties, "stdout", () => new OutputStream(1));
    defineLazily(properties, "stderr", () => new OutputStream(2));
    defineLazily(properties, "console", createConsole);
  }
  return properties;
}

/** Most lives use few of their properties. */
function defineLazily(properties: Properties, name: Name, create: () => unknown): void {
  const set = (value: unknown): unknown => Object.defineProperty(properties, name, { value, writable: true })[name];
  Object.defineProperty(properties, name, { configurable: true, get: () => set(create()), set });
}
