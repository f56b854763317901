/** Checks the options of a simulation, so that a mistake in them is an error at once, and no finding of a run. */
import { argument, QuorateError } from "@quorate/base";
import { findDatabases } from "./databases/database.ts";
import { HOST_FAULTS } from "./faults/mix.ts";
import { NAMES } from "./faults/names.ts";
import { withCompiledModules } from "./modules/process-module.ts";
import type { AnyOptions, ProcessOptions, SimulationOptions } from "./options.ts";
import { loadModule } from "./run/deploys.ts";

const isMachine = (value: unknown): boolean =>
  typeof (value as { readonly create?: unknown } | null)?.create === "function";
const machines = argument.listOf((value) => (isMachine(value) ? "" : "a state machine"));
const seconds: argument.ArgumentRule = (value) =>
  typeof value === "number" && value >= 0 && value <= 200 ? "" : "a number from 0 to 200";

/** A test runner may have another class `URL`. */
const isUrl = (value: unknown): boolean => typeof (value as Partial<URL> | null | undefined)?.href === "string";
const mainOrModule: argument.ArgumentRule = (value) =>
  typeof value === "function" || isUrl(value) ? "" : "a function or the URL of a module";
const folder: argument.ArgumentRule = (value) =>
  (typeof value === "string" && value !== "") || (isUrl(value) && (value as URL).protocol === "file:")
    ? ""
    : "a path or the URL of a folder";
const recordOf =
  (rule: argument.ArgumentRule): argument.ArgumentRule =>
  (value) =>
    argument.fields(Object.fromEntries(Object.keys(value ?? {}).map((name) => [name, rule])))(value);
const settings = argument.options({
  entry: (value) => (isUrl(value) ? "" : "the URL of a file"),
  main: mainOrModule,
  env: recordOf((value) => (value === undefined || typeof value === "string" ? "" : "a string")),
  sharedFolders: argument.listOf(folder),
  args: argument.listOf((value) => (typeof value === "string" ? "" : "a string")),
  cwd: folder,
  host: argument.text(1),
  spared: (value) => (typeof value === "boolean" ? "" : "true or false"),
});
const oneProcess: argument.ArgumentRule = (value) => {
  if (typeof value !== "object" || value === null || isUrl(value)) return mainOrModule(value);
  const { entry, main, args, cwd } = value as ProcessOptions;
  if (entry === undefined && (args ?? cwd) !== undefined) return "an object with entry, if it has args or cwd";
  return (entry === undefined) === (main === undefined) ? "an object with either entry or main" : settings(value);
};
const processes: argument.ArgumentRule = (value) =>
  Object.keys(value ?? {}).length === 0 ? "an object with at least one process" : recordOf(oneProcess)(value);

const ARGUMENTS = {
  options: argument.options({
    machines,
    next: machines,
    app: argument.fields({}),
    deploys: argument.listOf(argument.fields({})),
    begin: argument.callback,
    sharedFolders: argument.listOf(folder),
    clients: argument.listOf(argument.callback),
    processes,
    invariants: argument.listOf(argument.callback),
    faults: argument.listOf(argument.oneOf(...Object.keys(NAMES))),
    seed: argument.wholeNumber(0),
    seeds: argument.wholeNumber(1),
    seconds,
    settleSeconds: seconds,
    nodes: argument.wholeNumber(0, 9),
    conditions: argument.listOf(argument.text(1)),
    shrinkSeconds: (value) => (typeof value === "number" && value >= 0 ? "" : "a number of 0 or more"),
    print: argument.callback,
    replay: (value) =>
      typeof (value as { readonly seed?: unknown } | null)?.seed === "number" ? "" : "the replay of a failure",
  }),
};

/** Checks the arguments of the function `caller`. */
export function checkOptions(caller: string, values: ArrayLike<unknown>): void {
  const refuse = refuserOf(caller);
  const options = (values[0] ?? {}) as SimulationOptions;
  if ((options as { readonly machine?: unknown }).machine !== undefined)
    refuse(
      "there is no option machine. Pass machines: [yourMachine], and make next a list too. " +
        "Clients and invariants then call it by q.machine(yourMachine), or by q.keyed(yourMachine) if it is keyed.",
    );
  argument.checkArguments(caller, ARGUMENTS, values);
  if (options.clients === undefined && options.processes === undefined)
    refuse("clients is missing. Pass clients, processes or both.");
  if (options.nodes === 0) checkWithoutNodes(options, refuse);
  checkReleases(options, refuse);
}

type Refuse = (why: string) => never;

function refuserOf(caller: string): Refuse {
  return (why) => {
    throw new QuorateError("BAD_OPTION", `${caller}: ${why}`, { outcome: "not-applied" });
  };
}

function checkWithoutNodes(options: SimulationOptions, refuse: Refuse): void {
  const needsNodes = (["machines", "next", "app"] as const).find((name) => options[name] !== undefined);
  if (needsNodes !== undefined) refuse(`${needsNodes} needs Quorate, but nodes is 0.`);
  const { faults = [] } = options;
  if (faults.length > 0 && !faults.some((name) => HOST_FAULTS.includes(name)))
    refuse(`with nodes: 0, none of these faults can strike. Choose from ${HOST_FAULTS.join(", ")}.`);
}

function checkReleases(options: SimulationOptions, refuse: Refuse): void {
  if (options.deploys !== undefined && options.app === undefined) refuse("deploys needs app, the first release.");
  for (const module of options.app === undefined ? [] : [options.app, ...(options.deploys ?? [])]) loadModule(module);
  const { machines: first = [], next = first } = options;
  const dropped = first.find(({ name }) => !next.some((machine) => machine.name === name));
  if (dropped !== undefined)
    refuse(`next lacks the machine "${dropped.name}". List all machines, also those that do not change.`);
}

/** Returns options that have passed `checkOptions`, with the modules of `processes` compiled. */
export function compileOptions(caller: string, options: SimulationOptions): AnyOptions {
  const compiled = withCompiledModules(options);
  checkDatabases(compiled, refuserOf(caller));
  checkHosts(compiled, refuserOf(caller));
  return compiled;
}

function checkHosts({ processes = {} }: AnyOptions, refuse: Refuse): void {
  const all = Object.entries(processes);
  for (const [name, { host }] of all.filter(([, { isSpared }]) => isSpared)) {
    const [other] = all.find(([, each]) => each.host === host && !each.isSpared) ?? [];
    if (other !== undefined)
      refuse(
        `"${name}" is spared, but a power loss of "${other}" would hit their host "${host}". Spare both or neither.`,
      );
  }
}

function checkDatabases(options: AnyOptions, refuse: Refuse): void {
  const names = new Map<object, string>();
  for (const [name, database] of findDatabases(options)) {
    if (names.has(database))
      refuse(`"${names.get(database)}" and "${name}" are the same database. Start one for each name.`);
    names.set(database, name);
  }
}
