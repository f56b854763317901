/** Reads the examples of a manual from the git history: all blocks marked `ts` or `js`. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { transformSync } from "esbuild";
import { ROOT } from "../releases.ts";

/** The blocks of these pages continue each other. */
const JOINED_PAGES = /\/(?:client|embedding|keys|leases|locks|service-discovery|testing-your-machine)\.md$/u;
const BLOCK = /^```[tj]s\n(.*?)^```/gmsu;
const OWN_IMPORT = /^import \{ (\w+).* from "\.\/(\w+)\.(?:ts|mjs)";$/gmu;
/** The modules that other pages import too. */
const PAGES_OF_MODULES: Readonly<Record<string, string>> = { app: "applications.md", host: "paxos-engine.md" };
/** The block before this one is the module of a simulated process. */
const PROCESS_MODULE = /new URL\("\.\/(\w+)\.(?:ts|mjs)", import\.meta\.url\)/gu;
/** On the page on changing a machine: the commands for a version, its file, and what it prints. */
const VERSION = /<!-- release \d: ([^\n]*) -->\n```ts\n(.*?)```\n\n```\n(.*?)```/gsu;

export interface Program {
  /** The page without `docs/`, and the number of the block unless it is the whole page. */
  readonly name: string;
  readonly source: string;
  /** The files that it imports, by their names without an ending. */
  readonly modules: Readonly<Record<string, string>>;
  readonly args?: readonly string[];
  /** What the page says that it prints. */
  readonly prints?: string;
}

/** @param commit - null for the files of this checkout. */
export function readPrograms(commit: string | null): readonly Program[] {
  const git = (...args: string[]): string => execFileSync("git", args, { cwd: ROOT, encoding: "utf8" });
  const paths = git("grep", "-lE", "^```[tj]s$", ...(commit === null ? [] : [commit]), "--", "README.md", "docs")
    .trim()
    .split("\n");
  const pages = paths.map((path) => {
    const text = commit === null ? readFileSync(join(ROOT, path), "utf8") : git("show", path);
    return { path: path.split(":").at(-1)!, text, blocks: Array.from(text.matchAll(BLOCK), (match) => match[1]!) };
  });
  const blocksOfModule = (file: string) => pages.find(({ path }) => basename(path) === PAGES_OF_MODULES[file])?.blocks;
  return pages.flatMap(({ path, text, blocks }): readonly Program[] => {
    const page = path.replace(/^docs\/|\.md$/gu, "");
    if (page.startsWith("reference/api/")) {
      // The other blocks are signatures.
      const examples = blocks.filter((block) => block.startsWith("import "));
      return examples.map((source, index) => ({ name: `${page} ${index}`, source, modules: {} }));
    }
    if (JOINED_PAGES.test(path)) {
      // `test/docs/fencing.release.test.ts` runs the example that needs PostgreSQL.
      const source = blocks.filter((block) => !block.includes("db.query")).join("\n");
      return [{ name: page, source, modules: {} }];
    }
    if (page.endsWith("changing-your-machine")) return readVersions(page, text, blocks);
    if (page === "operating/machine-commands") {
      // The second block has the members of the next version of the machine.
      const sources = [blocks[0]!, blocks[0]!.replace("  version: 1,\n", blocks[1]!)];
      return sources.map((source, index) => ({ name: `${page} ${index}`, source, modules: {} }));
    }
    return blocks.map((source, index) => {
      const modules = Array.from(source.matchAll(OWN_IMPORT), ([, name, file]) => [
        file,
        (blocksOfModule(file!) ?? blocks).find((block) =>
          new RegExp(`export (?:const|function) ${name}\\b`, "u").test(block),
        )!,
      ]);
      for (const [, file] of source.matchAll(PROCESS_MODULE)) modules.push([file, blocks[index - 1]!]);
      return { name: `${page} ${index}`, source, modules: Object.fromEntries(modules) };
    });
  });
}

function readVersions(page: string, text: string, [source, ...versions]: readonly string[]): readonly Program[] {
  const programs = Array.from(text.matchAll(VERSION), ([, commands, wallet, prints], index) => ({
    name: `${page} ${index + 1}`,
    source: source!,
    modules: { wallet: wallet! },
    args: [commands!],
    prints: prints!,
  }));
  assert.equal(programs.length, versions.length);
  return programs;
}

/** Is equal for programs that differ only in comments and types. */
export function identify({ source, modules, args = [] }: Program): string {
  return [...[source, ...Object.values(modules)].map(toJavaScript), ...args].join("\n");
}

export function toJavaScript(source: string): string {
  const { code } = transformSync(source, { loader: "ts", target: "node26", minifyWhitespace: true });
  return code.replaceAll(/(?<=from"\.\/\w+)\.ts"/gu, '.mjs"');
}
