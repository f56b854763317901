import { CheckError } from "../errors.ts";
import type { History } from "../history.ts";
import { checkEvent, fieldsOf } from "./event.ts";
import { badLineError, recordLines, type WrittenEvent } from "./line-reader.ts";

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const STRING_OR_PUNCTUATION = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},\n]/g;

/**
 * Reads a history with one JSON object per line, such as `{"process": 0, "type": "invoke", "f":
 * "put", "key": "k", "value": "v"}`. The function reads these fields, and ignores all others:
 * - `process`: an integer of 0 or more.
 * - `type`: `invoke`, `ok`, `fail` or `info`. `info` means that the outcome is unknown.
 * - `f`: a function of the model.
 * - `key`: a string or an integer (`1` is the key `"1"`), by default `""`. Must be the same in both
 *   events of a call.
 * - `value`: the argument of an `invoke`, or the result of an `ok`. A scalar or a list of scalars
 *   (`[from, to]` of a `cas`), by default `null`.
 * - `error`: only for `fail`. With `error`, the operation was not applied. Without it, the
 *   operation ran, but its condition did not hold.
 *
 * @throws CheckError `BAD_FORMAT` or `BAD_HISTORY`, with the line number.
 */
export function readJsonLines(text: string): History {
  return recordLines(text, (content, line) => {
    const written = parseObject(content, line);
    return checkEvent(fieldsOf(written), written);
  }).history();
}

/**
 * Parses the objects of a JSON array, each with its line.
 *
 * @throws CheckError `BAD_FORMAT`, with the line number.
 */
export function parseJsonEvents(text: string): WrittenEvent[] {
  const events: WrittenEvent[] = [];
  let [depth, line, start, startLine] = [0, 1, 0, 1];
  for (const { 0: token, index } of text.matchAll(STRING_OR_PUNCTUATION)) {
    if (token === "\n") line += 1;
    else if (token === "[" || token === "{") {
      depth += 1;
      if (depth === 1) start = index + 1;
      if (depth <= 2) startLine = line;
    } else if (depth === 1 && (token === "," || token === "]")) {
      const element = text.slice(start, index).trim();
      if (element !== "") events.push(parseObject(element, startLine));
      [start, startLine] = [index + 1, line];
      if (token === ",") continue;
      const rest = text.slice(start).trim();
      if (rest !== "") throw badLineError(line, "the end of the history", rest);
      return events;
    } else if (token === "]" || token === "}") depth -= 1;
  }
  throw new CheckError("BAD_FORMAT", "the text ends before the closing ]", startLine);
}

export function parseObject(text: string, line: number): WrittenEvent {
  let parsed: unknown;
  try {
    parsed = JSON.parse(/\d{16}/.test(text) ? text.replace(STRING_OR_NUMBER, quoteUnsafeInteger) : text);
  } catch {
    throw badLineError(line, "one JSON object", text);
  }
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed))
    throw badLineError(line, "one JSON object", text);
  return { fields: Object.entries(parsed), text, line };
}

/** Two 64-bit integers must not be rounded to the same number. */
function quoteUnsafeInteger(token: string): string {
  return /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${token}"` : token;
}
