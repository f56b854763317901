import { existsSync } from "node:fs";
import { createRequire, registerHooks } from "node:module";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

import { Option } from "commander";

import { keepDateGuarded, prepareForMachines, QuorateError } from "@quorate/base";
import type { MachineDefinition, Shape } from "@quorate/machine";
import { GROUPS_MAX } from "@quorate/ranges";
import { guardSources } from "@quorate/server/guard-sources";
import { parsePath, splitList, wholeNumber } from "./options.ts";

/** Returns the option `--machine <file>`, which may be given several times. */
export function machineOption(): Option {
  const add = (text: string, earlierFiles: readonly string[]): readonly string[] => [
    ...earlierFiles,
    ...splitList(text).map(parsePath),
  ];
  return new Option("--machine <file>", "add the state machines that this JavaScript file exports")
    .argParser(add)
    .default([], "none");
}

export function actorsOption(): Option {
  return new Option("--actors", "add the keyed state machine that stores actors").default(false);
}

export function allowDeployOption(description: string = "let quorate deploy run code on the nodes"): Option {
  return new Option("--allow-deploy", description).default(false);
}

/** Returns the option `--groups <count>`. */
export function groupsOption(): Option {
  const description = "number of keyed groups that a new cluster begins with (default: one per three nodes)";
  return new Option("--groups <count>", description).argParser(wholeNumber(1, GROUPS_MAX));
}

/**
 * Imports JavaScript files, and returns the state machines that they export.
 *
 * @throws QuorateError `BAD_OPTION` if a file cannot be imported or exports no state machine.
 */
export async function loadMachines(files: readonly string[]): Promise<readonly MachineDefinition<Shape>[]> {
  if (files.length === 0) return [];
  guardSources();
  prepareForMachines();
  keepDateGuarded();
  const loaded = await Promise.all(files.map(importMachines));
  return loaded.flat();
}

async function importMachines(file: string): Promise<readonly MachineDefinition<Shape>[]> {
  let exported: Readonly<Record<string, unknown>>;
  try {
    exported = (await importFile(resolve(file))) as Readonly<Record<string, unknown>>;
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new QuorateError("BAD_OPTION", `${file} cannot be imported: ${why}`, {
      outcome: "not-applied",
      detail: { file },
      cause,
    });
  }
  // A CommonJS module has each export twice: by its name, and in `default`.
  const values = new Set([exported, exported["default"]].flatMap((each) => Object.values(each ?? {})));
  const machines = [...values].filter(isMachine);
  if (machines.length > 0) return machines;
  const message = `${file} exports no state machine. Export what fromReducer() returns: export const counter = fromReducer(…)`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { file } });
}

/** The errors with which Node.js refuses TypeScript, a part of it such as `enum`, or its forms of imports. */
const NEEDS_COMPILER: ReadonlySet<unknown> = new Set([
  "ERR_IMPORT_ATTRIBUTE_MISSING",
  "ERR_INVALID_TYPESCRIPT_SYNTAX",
  "ERR_MODULE_NOT_FOUND",
  "ERR_UNKNOWN_FILE_EXTENSION",
  "ERR_UNSUPPORTED_DIR_IMPORT",
  "ERR_UNSUPPORTED_NODE_MODULES_TYPE_STRIPPING",
  "ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX",
  "MODULE_NOT_FOUND",
]);

/**
 * tsx takes precedence over Node's own type stripping, which ignores `tsconfig.json`.
 *
 * Each bundle of `quorate` contains this file. Without `webpackIgnore`, webpack warns of its imports, and Next.js fails.
 */
async function importFile(path: string): Promise<unknown> {
  const { href } = pathToFileURL(path);
  if (!/\.[cm]?tsx?$/.test(path) || !existsSync(path)) return import(/* webpackIgnore: true */ href);
  const tsx = findTsx(path);
  if (tsx !== undefined) await import(/* webpackIgnore: true */ pathToFileURL(tsx).href);
  try {
    return await import(/* webpackIgnore: true */ href);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (tsx !== undefined) {
      if (error.name === "TransformError") return importAsModule(href);
      throw error;
    }
    if (!(error instanceof SyntaxError) && !NEEDS_COMPILER.has((error as NodeJS.ErrnoException).code)) throw error;
    const advice = `Node may need a compiler for this TypeScript. Run "npm install tsx", or compile it to JavaScript`;
    throw new Error(`${error.message}. ${advice}`, { cause: error });
  }
}

/**
 * Without `"type": "module"`, tsx takes a `.ts` file for CommonJS, which has no top-level `await`. Node
 * runs a file that does not compile as CommonJS as an ES module, and installing tsx must not break it.
 */
function importAsModule(href: string): Promise<unknown> {
  registerHooks({
    resolve: (specifier, context, next) =>
      /^(file:|\.).*\.ts($|\?)/.test(specifier)
        ? { url: new URL(specifier, context.parentURL).href, format: "module", shortCircuit: true }
        : next(specifier, context),
  });
  // Node.js remembers that the import of `href` has failed.
  return import(/* webpackIgnore: true */ `${href}?module`);
}

function findTsx(path: string): string | undefined {
  for (const from of [path, resolve("package.json"), import.meta.url]) {
    try {
      return createRequire(from).resolve("tsx");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "MODULE_NOT_FOUND") throw error;
    }
  }
  return undefined;
}

function isMachine(value: unknown): value is MachineDefinition<Shape> {
  if (typeof value !== "object" || value === null) return false;
  const { name, create, restore } = value as Partial<MachineDefinition<Shape>>;
  return typeof name === "string" && typeof create === "function" && typeof restore === "function";
}
