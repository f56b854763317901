/** Lets a test assert which of its lines a report names, although the runner moves them in its bundle. */
import { readFileSync } from "node:fs";
import { basename } from "node:path";

/**
 * Replaces each place in `testFile`, such as `shop.test.ts:12`, by the code of that line between « and ».
 * Without source maps, the places are those of the bundle, in which esbuild may have reformatted the code.
 */
export function withSourceLines(report: string, testFile: string): string {
  return report.replaceAll(/([\w.-]+\.(?:ts|mjs)):(\d+)/gu, (place, name: string, line: string) => {
    const file = [testFile, process.argv[1]!].find((path) => basename(path) === name);
    if (file === undefined) return place;
    return `«${readFileSync(file, "utf8").split("\n")[Number(line) - 1]!.trim()}»`;
  });
}
