/** Finds the file and line of the application that a place in its bundle has come from. Libraries are left out. */
import { SourceMap, type SourceMapPayload } from "node:module";

/** The name of a bundle in stack traces. */
export const BUNDLE_NAME = "quorate-bundle";
/** The last line of a bundle begins with this, and goes on with its `Places` as JSON. */
const PLACES_MARK = "//# places=";
/** Bundles of 0.3 have this instead, and for each file its lines by those of the bundle. */
const LINES_MARK = "//# lines=";
const FRAME = new RegExp(`${BUNDLE_NAME}:(\\d+):(\\d+)`, "gu");

interface Places {
  readonly files: string[];
  /** By the line of the bundle: from this column on, it is this line of this file; −1 for a library. */
  readonly lines: Record<number, [column: number, file: number, line: number][]>;
}

/** Lines and columns count from 1. */
export type Frame = readonly [line: number, column: number];

/** Returns the last line of a bundle, whose `code` begins in line `firstLine`. */
export function describePlaces(
  code: string,
  payload: SourceMapPayload,
  firstLine: number,
  isOwn: (source: string) => boolean,
): string {
  const map = new SourceMap(payload);
  const { files, lines }: Places = { files: [], lines: {} };
  for (const [index, text] of code.split("\n").entries()) {
    let [lastFile, lastLine] = [-1, 0];
    for (const { index: column } of text.matchAll(/[\w$]+|\S/gu)) {
      const entry = map.findEntry(index, column);
      // After a file with a source map of its own, an entry may have no source.
      const hasSource = "originalSource" in entry && typeof entry.originalSource === "string";
      const isKnown = hasSource && entry.generatedLine === index && isOwn(entry.originalSource);
      if (isKnown && !files.includes(entry.originalSource)) files.push(entry.originalSource);
      const [file, line] = isKnown ? [files.indexOf(entry.originalSource), entry.originalLine + 1] : [-1, 0];
      if (file !== lastFile || line !== lastLine) (lines[firstLine + index] ??= []).push([column + 1, file, line]);
      [lastFile, lastLine] = [file, line];
    }
  }
  return PLACES_MARK + JSON.stringify({ files, lines });
}

export function framesOf(stack: string): Frame[] {
  return Array.from(stack.matchAll(FRAME), ([, line, column]) => [Number(line), Number(column)]);
}

/** Returns ` (FILE:LINE)` for the first frame that is in the application; otherwise an empty text. */
export function nameFirstPlace(code: string, frames: readonly Frame[]): string {
  const find = finderOf(code.slice(code.lastIndexOf("\n") + 1));
  const place = frames.map(find).find((each) => each !== undefined);
  return place === undefined ? "" : ` (${place})`;
}

function finderOf(lastLine: string): (frame: Frame) => string | undefined {
  if (lastLine.startsWith(LINES_MARK)) {
    const files = Object.entries(
      JSON.parse(lastLine.slice(LINES_MARK.length)) as Record<string, Record<number, number>>,
    );
    return ([line]) => files.flatMap(([file, lines]) => (line in lines ? `${file}:${lines[line]}` : []))[0];
  }
  if (!lastLine.startsWith(PLACES_MARK)) return () => undefined;
  const { files, lines } = JSON.parse(lastLine.slice(PLACES_MARK.length)) as Places;
  return ([line, column]) => {
    const [, file = -1, sourceLine] = lines[line]?.findLast(([from]) => from <= column) ?? [];
    return file < 0 ? undefined : `${files[file]}:${sourceLine}`;
  };
}
