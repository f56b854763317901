/** Translates the places in a stack trace from compiled modules back to their source files. */
import { createHash } from "node:crypto";
import { SourceMap, type SourceMapPayload } from "node:module";
import { pathToFileURL } from "node:url";

const COMPILED_PLACE = /\?compiled=(\w*):(\d+):(\d+)/gu;

/** From `column` on, the code of `line` has moved `by` columns to the right. Lines and columns count from 1. */
export interface ColumnShift {
  readonly line: number;
  readonly column: number;
  readonly by: number;
}

/** By their digests. A map is parsed when a stack first needs it. */
const mappings = new Map<string, { map: string | SourceMap | null; readonly shifts: readonly ColumnShift[] }>();

/**
 * Returns the name of a compiled file in stack traces. It differs from `path`, or a test runner that has compiled the same
 * file would apply its own source map.
 *
 * @param map - describes the code before its shifts. Null if that is the source itself.
 */
export function nameCompiledFile(path: string, map: string | null, shifts: readonly ColumnShift[]): string {
  const digest = createHash("sha256")
    .update(JSON.stringify([map, shifts]))
    .digest("hex")
    .slice(0, 12);
  mappings.getOrInsert(digest, { map, shifts });
  return `${pathToFileURL(path).href.replaceAll("'", "%27")}?compiled=${digest}`;
}

/** Whether a line of a stack is in a module of a simulated process. */
export function isCompiledFrame(text: string): boolean {
  return text.search(COMPILED_PLACE) >= 0;
}

export function withSourcePlaces(stack: string): string {
  return stack.replace(COMPILED_PLACE, (_place, digest: string, line: string, column: string) => {
    const mapping = mappings.get(digest);
    const shift = mapping?.shifts.findLast((each) => each.line === Number(line) && each.column <= Number(column));
    const unshifted = Number(column) - (shift?.by ?? 0);
    if (mapping === undefined || mapping.map === null) return `:${line}:${unshifted}`;
    if (typeof mapping.map === "string") mapping.map = new SourceMap(JSON.parse(mapping.map) as SourceMapPayload);
    const entry = mapping.map.findEntry(Number(line) - 1, unshifted - 1);
    // The helpers that esbuild puts before the first statement have no place in the source.
    return "originalLine" in entry ? `:${entry.originalLine + 1}:${entry.originalColumn + 1}` : "";
  });
}
