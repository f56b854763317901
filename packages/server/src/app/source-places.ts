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

/** A text without line breaks that goes into the code after its source map was made. */
export interface Insertion {
  readonly offset: number;
  readonly text: string;
}

/** @param insertions - in the order of their offsets. */
export function insertAll(code: string, insertions: readonly Insertion[]): string {
  const parts = insertions.map(({ offset, text }, at) => code.slice(insertions[at - 1]?.offset ?? 0, offset) + text);
  return parts.join("") + code.slice(insertions.at(-1)?.offset ?? 0);
}

/** What the source map says about the offsets of a bundle's code. */
export interface Origins {
  /** Whether the code at this offset comes from a file of the application. */
  isOwn(offset: number): boolean;
  /** Returns the name in the source of the identifier that begins here, if the bundler has changed it. */
  nameAt(offset: number): string | undefined;
}

export function originsOf(code: string, payload: SourceMapPayload, isOwn: (source: string) => boolean): Origins {
  const map = new SourceMap(payload);
  const lineStarts = [0, ...Array.from(code.matchAll(/\n/gu), ({ index }) => index + 1)];
  const find = (offset: number): { readonly source?: unknown; readonly name?: string | undefined } => {
    const line = lineStarts.findLastIndex((start) => start <= offset);
    const column = offset - lineStarts[line]!;
    const entry = map.findEntry(line, column);
    if (!("originalSource" in entry)) return {};
    const isExact = entry.generatedLine === line && entry.generatedColumn === column;
    return { source: entry.originalSource, name: isExact ? (entry as { readonly name?: string }).name : undefined };
  };
  return {
    isOwn(offset) {
      const { source } = find(offset);
      return typeof source === "string" && isOwn(source);
    },
    nameAt: (offset) => find(offset).name,
  };
}

/** Returns the last line of a bundle, whose `code` begins in line `firstLine`, and gets the insertions. */
export function describePlaces(
  code: string,
  insertions: readonly Insertion[],
  payload: SourceMapPayload,
  firstLine: number,
  isOwn: (source: string) => boolean,
): string {
  const map = new SourceMap(payload);
  const { files, lines }: Places = { files: [], lines: {} };
  let [lineStart, nextInsertion] = [0, 0];
  for (const [index, text] of code.split("\n").entries()) {
    let [lastFile, lastLine] = [-1, 0];
    let shift = 0;
    for (const { index: column } of text.matchAll(/[\w$]+|\S/gu)) {
      for (; (insertions[nextInsertion]?.offset ?? Infinity) <= lineStart + column; nextInsertion++)
        if (insertions[nextInsertion]!.offset >= lineStart) shift += insertions[nextInsertion]!.text.length;
      const entry = map.findEntry(index, column);
      // After a file with a source map of its own, an entry may have no source.
      const hasSource = "originalSource" in entry && typeof entry.originalSource === "string";
      const isKnown = hasSource && entry.generatedLine === index && isOwn(entry.originalSource);
      if (isKnown && !files.includes(entry.originalSource)) files.push(entry.originalSource);
      const [file, line] = isKnown ? [files.indexOf(entry.originalSource), entry.originalLine + 1] : [-1, 0];
      if (file !== lastFile || line !== lastLine)
        (lines[firstLine + index] ??= []).push([column + shift + 1, file, line]);
      [lastFile, lastLine] = [file, line];
    }
    lineStart += text.length + 1;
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
