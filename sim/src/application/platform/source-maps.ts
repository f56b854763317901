/** Translates the places in a stack trace from compiled modules back to their source files. */
import { createHash } from "node:crypto";
import { SourceMap, type SourceMapPayload } from "node:module";
import { pathToFileURL } from "node:url";

const COMPILED_PLACE = /\?compiled=(\w*):(\d+):(\d+)/gu;

/** By the digest of its text. A map is parsed when a stack first needs it. */
const maps = new Map<string, string | SourceMap>();

/**
 * Returns the name of a compiled file in stack traces. It differs from `path`, or a test runner that has compiled the same
 * file would apply its own source map.
 *
 * @param map - describes the code from its second line on, because the first wraps it. Null if that is the source itself.
 */
export function nameCompiledFile(path: string, map: string | null): string {
  const digest = map === null ? "" : createHash("sha256").update(map).digest("hex").slice(0, 12);
  if (map !== null && !maps.has(digest)) maps.set(digest, map);
  return `${pathToFileURL(path).href.replaceAll("'", "%27")}?compiled=${digest}`;
}

export function withSourcePlaces(stack: string): string {
  return stack.replace(COMPILED_PLACE, (_place, digest: string, line: string, column: string) => {
    let map = maps.get(digest);
    if (map === undefined) return `:${Number(line) - 1}:${column}`;
    if (typeof map === "string") maps.set(digest, (map = new SourceMap(JSON.parse(map) as SourceMapPayload)));
    const entry = map.findEntry(Number(line) - 2, Number(column) - 1);
    // The helpers that esbuild puts before the first statement have no place in the source.
    return "originalLine" in entry ? `:${entry.originalLine + 1}:${entry.originalColumn + 1}` : "";
  });
}
