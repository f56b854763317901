/**
 * Lets a process be a module, which each of its lives loads anew.
 *
 * `sources.ts` resolves and compiles each file once for a simulation. A life evaluates these files in its own `registry.ts`.
 */
import { realpathSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { QuorateError } from "@quorate/base";
import type { AnyOptions, CompiledProcess, ProcessOptions, SimulationOptions } from "../options.ts";
import { setEnvironment } from "../platform/environment.ts";
import { printToStderr } from "../platform/real-process.ts";
import { runEntry } from "./entry.ts";
import { createTransportClass } from "./log-transport.ts";
import { OwnProcess } from "./own-process.ts";
import { Registry } from "./registry.ts";
import { Sources, USE_ENTRY } from "./sources.ts";

/**
 * Replaces each value of `processes` with a main function.
 *
 * @throws QuorateError `BAD_OPTION` if a module or one of its static imports cannot be compiled.
 */
export function withCompiledModules({ processes, ...options }: SimulationOptions): AnyOptions {
  if (processes === undefined) return options;
  const { print = printToStderr } = options;
  const sources = new Sources((text) => print(`simulate: warning: ${text}`));
  const mains = Object.entries(processes).map(([name, given]) => {
    const settings = typeof given === "function" || "href" in given ? { main: given } : given;
    return [name, compileProcess(sources, name, settings)] as const;
  });
  return { ...options, processes: Object.fromEntries(mains) };
}

function compileProcess(sources: Sources, name: string, settings: ProcessOptions): CompiledProcess {
  const { entry, main, env, spared, sharedFolders = [], host = name } = settings;
  const program = (entry ?? main)!;
  let run: CompiledProcess;
  if (typeof program === "function") run = program;
  else if (entry === undefined) run = mainOfModule(sources, name, new URL(program.href));
  else run = mainOfEntry(sources, name, settings);
  const start: CompiledProcess = (tools) => {
    if (env !== undefined) setEnvironment(env);
    return run(tools);
  };
  return Object.assign(start, {
    code: String(program),
    given: program,
    isSpared: spared === true,
    isEntry: entry !== undefined,
    sharedFolders,
    host,
  });
}

function mainOfEntry(
  sources: Sources,
  name: string,
  { entry, args = [], cwd = "." }: ProcessOptions,
): () => Promise<void> {
  const source = sources.prepare(name, new URL(entry!.href), false);
  const folder = typeof cwd === "string" ? resolve(cwd) : fileURLToPath(cwd.href);
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory()) {
    const message = `simulate: the cwd of the process "${name}" must be a folder, but there is none at ${folder}.`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  const launch = { args, cwd: realpathSync(folder) };
  return () => runEntry(sources, source, launch);
}

export function mainOfModule(sources: Sources, name: string, url: URL): (tools: unknown) => Promise<void> {
  const source = sources.prepare(name, url);
  return async (tools) => {
    const { view } = new OwnProcess();
    const replacements = new Map([["thread-stream", createTransportClass(sources, view)]]);
    const { default: main } = await new Registry(sources, view, { replacements }).import(source, false);
    if (typeof main !== "function") {
      const message = `simulate: the default export of ${source.path} must be the function main(tools) of the process "${name}". ${USE_ENTRY}`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { file: url.href } });
    }
    await (main as (tools: unknown) => unknown)(tools);
  };
}
