/** Changes to the text of a file that keep all other code on its line. */
import type { ColumnShift } from "../platform/source-maps.ts";

const LINE_BREAK = /\r\n|[\n\r\u2028\u2029]/u;

export interface Edit {
  readonly start: number;
  readonly end: number;
  /** Has no line break. */
  readonly text: string;
}

export interface EditedCode {
  readonly code: string;
  readonly shifts: readonly ColumnShift[];
}

export function applyEdits(original: string, edits: readonly Edit[]): EditedCode {
  const shifts: ColumnShift[] = [];
  let code = "";
  let position = 0;
  let line = 1;
  let column = 1;
  let by = 0;
  for (const { start, end, text } of [...edits].sort((one, other) => one.start - other.start || one.end - other.end)) {
    const kept = original.slice(position, start);
    const keptLines = kept.split(LINE_BREAK);
    if (keptLines.length > 1) [line, column, by] = [line + keptLines.length - 1, 1, 0];
    column += keptLines.at(-1)!.length + text.length;
    by += text.length;
    const removedLines = original.slice(start, end).split(LINE_BREAK);
    if (removedLines.length > 1) [line, column, by] = [line + removedLines.length - 1, 1, 0];
    by -= removedLines.at(-1)!.length;
    shifts.push({ line, column, by });
    code += kept + text + "\n".repeat(removedLines.length - 1);
    position = end;
  }
  return { code: code + original.slice(position), shifts };
}
