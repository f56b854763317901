import { CheckError } from "../errors.ts";
import { HistoryRecorder } from "../history.ts";
import type { OperationOutcome, Value } from "../operation.ts";

/** One event of a history, as parsed from a line of text. */
export interface HistoryLine {
  readonly process: number;
  readonly type: "invoke" | OperationOutcome;
  readonly f: string;
  readonly key: string;
  /** The argument of an `invoke`, or the result of an `ok`. */
  readonly value: Value;
}

/** Maximum number of characters that an error shows of a bad line. */
const SHOWN_CHARACTERS_MAX = 80;

/** Parses one line with the 1-based number `line`. Returns `null` if it contains no event. */
export type LineParser = (text: string, line: number) => HistoryLine | null;

/** An event in JSON or EDN whose fields have not been checked yet. */
export interface WrittenEvent {
  readonly fields: readonly (readonly [name: string, value: unknown])[];
  readonly text: string;
  /** The line on which the event begins. */
  readonly line: number;
}

/** Parses a text line by line and records its events. Blank lines are ignored. */
export function recordLines(text: string, parse: LineParser): HistoryRecorder {
  const recorder = new HistoryRecorder();
  for (const [index, content] of text.split("\n").entries()) {
    const trimmed = content.trim();
    const event = trimmed === "" ? null : parse(trimmed, index + 1);
    if (event !== null) record(recorder, event, index + 1);
  }
  return recorder;
}

export function record(recorder: HistoryRecorder, { process, type, f, key, value }: HistoryLine, line: number): void {
  if (type === "invoke") recorder.invoke(process, f, key, value, line);
  else recorder.complete(process, f, key, type, value, line);
}

/** Creates the error for a line that cannot be read. It shows what was expected, and the line. */
export function badLineError(line: number, expected: string, text: string): CheckError {
  const shownText = text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}…` : text;
  return new CheckError("BAD_FORMAT", `expected ${expected}, found ${shownText}`, line);
}
