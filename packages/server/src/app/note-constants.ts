/**
 * Tells the runtime of a bundle which top-level constants the application has, so that it can undo changes to them.
 *
 * Noting a constant uses it, and would keep it in the bundle. So there are two builds:
 * 1. The first notes nothing. Its source map shows what is left of each file after tree shaking.
 * 2. The second appends a call of `noteConstants` to each file, with the variables that were left.
 */
import { readFile } from "node:fs/promises";
import { basename, extname } from "node:path";
import { compileFunction } from "node:vm";
import type { Loader, Plugin } from "esbuild";
import type { KeptCode } from "./kept-code.ts";

const LOADERS: Readonly<Record<string, Loader>> = { ts: "ts", mts: "ts", cts: "ts", tsx: "tsx", jsx: "jsx" };
/** It also finds local variables, and words in comments. The code that it goes into skips those. */
const VARIABLE = /(?:\b(?:const|let|var)\s+|,\s*(?=[\w$]+\s*(?::[^=;(){}\n]+)?=))([A-Za-z_$][\w$]*)\s*[:=]/dgu;
const PATTERN = /\b(?:const|let|var)\s*([{[][^;()]*?[}\]])\s*[:=]/dgu;
const IMPORT = /^\s*import\b([^;"'(]*)["']/dgmu;
const JSON_IMPORT = /^\s*import\b(?!\s+type\b)([^;"'(*]*)\bfrom\s*["']([^"']*\.json)["']/dgmu;
const DEFAULT_DATA = /^export default\s*[{[]/mu;
const UNINDENTED_DECLARATION = /^(?:export\s+)?(?:const|let|var)\s+([\w$]+)/dgmu;
/** Skips `.name`, and the key in `{ name: … }`. */
const REFERENCE = /(?<![\w$]|[^.]\.)(?!(?<=[{,]\s*)[\w$]+\s*:)([A-Za-z_$][\w$]*)/dgu;
const REASSIGNABLE = /\b(?:let|var)\s+([A-Za-z_$][\w$]*)/dgu;

interface Word {
  readonly name: string;
  readonly offset: number;
}

/** For the first build. With a source map of its own, a file would be missing from that of the bundle. */
export const ignoringSourceMaps: Plugin = editingOwnFiles(withoutSourceMap);

export function notingConstants(kept: KeptCode): Plugin {
  return editingOwnFiles((text, path) => {
    const offsets = kept.offsetsIn(withoutSourceMap(text));
    const names = new Set([
      ...findVariables(text, offsets, [VARIABLE, PATTERN]),
      ...findJsonImports(text, offsets, kept),
    ]);
    const values = [...names].filter(isVariableName).map((name) => `${name}: typeof ${name} === "object" && ${name}`);
    const data = DEFAULT_DATA.exec(text);
    const hasData = data !== null && offsets.has(data.index + data[0].length - 1);
    const ownImport = hasData ? `import * as $own from ${JSON.stringify(path)};` : "";
    if (hasData) values.push("default: $own.default");
    // Only the first name of a declaration follows its `let`, so any name may be reassigned.
    const reassignable = new Set([...names, ...findVariables(text, offsets, [REASSIGNABLE])]);
    const readers = [...reassignable].filter(isVariableName).map((name) => `${name}: () => ${name}`);
    if (values.length + readers.length === 0) return text;
    const noted = `{ constants: {${values.join()}}, variables: {${readers.join()}} }`;
    // At the end, so that the lines of the file stay where they are.
    return `${text}\n;${ownImport}$quorate.noteConstants(${noted});`;
  });
}

function editingOwnFiles(edit: (text: string, path: string) => string): Plugin {
  return {
    name: "constants",
    setup(bundler) {
      bundler.onLoad({ filter: /\.[cm]?[jt]sx?$/, namespace: "file" }, async ({ path }) => {
        if (/[\\/]node_modules[\\/]/u.test(path)) return null;
        const text = await readFile(path, "utf8");
        const contents = edit(text, path);
        // esbuild may decode invalid bytes differently, and the source map must have this very text.
        const isUnchanged = contents === text && !text.includes("\uFFFD");
        return isUnchanged ? null : { contents, loader: LOADERS[extname(path).slice(1)] ?? "js" };
      });
    },
  };
}

/** Keeps all offsets. */
function withoutSourceMap(text: string): string {
  return text.replaceAll(/(?<=[#@] sourceMappingURL)=/gu, " ");
}

function findVariables(text: string, keptOffsets: ReadonlySet<number>, patterns: readonly RegExp[]): readonly string[] {
  const find = (pattern: RegExp): Word[] => [...text.matchAll(pattern)].flatMap(wordsOf);
  const isKept = ({ offset }: Word): boolean => keptOffsets.has(offset);
  // An imported name may be a type, whose import would fail once it is used as a value.
  const imported = new Set(namesOf(find(IMPORT)));
  // A local variable that is kept must not bring back a top-level one of the same name.
  const topLevel = find(UNINDENTED_DECLARATION);
  const shaken = new Set(namesOf(topLevel));
  for (const { name } of topLevel.filter(isKept)) shaken.delete(name);
  const declared = namesOf(patterns.flatMap(find).filter(isKept));
  return declared.filter((name) => !imported.has(name) && !shaken.has(name));
}

/** An import leaves no code, so its uses count. */
function findJsonImports(text: string, keptOffsets: ReadonlySet<number>, kept: KeptCode): readonly string[] {
  const imports = [...text.matchAll(JSON_IMPORT)].filter((match) => kept.hasFile(basename(match[2]!)));
  if (imports.length === 0) return [];
  const references = [...text.matchAll(REFERENCE)].flatMap(wordsOf);
  const used = new Set(namesOf(references.filter(({ offset }) => keptOffsets.has(offset))));
  return namesOf(imports.flatMap(wordsOf)).filter((name) => used.has(name));
}

/** Returns the words in the first group of a match. */
function wordsOf(match: RegExpExecArray): Word[] {
  const [start] = match.indices![1]!;
  return Array.from(match[1]!.matchAll(/[\w$]+/gu), (word) => ({ name: word[0], offset: start + word.index }));
}

function namesOf(words: readonly Word[]): string[] {
  return words.map(({ name }) => name);
}

/** A comment such as "let this: …" must not break the build, and a local `process` must not note the global one. */
function isVariableName(name: string): boolean {
  try {
    compileFunction(`"use strict"; let ${name};`);
    return name !== "await" && !(name in globalThis);
  } catch {
    return false;
  }
}
