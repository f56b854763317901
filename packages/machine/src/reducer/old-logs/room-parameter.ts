/**
 * What a function of a reducer does with the argument in the place of `room`:
 *
 * - `unused`: it cannot see it.
 * - `room`: it takes the room.
 * - `own`: it has an optional parameter of its own there, such as `isByOwner = false`.
 * - `unclear`: either of the last two.
 * - `constant`: it only computes with a parameter such as `fee = FEE`, so a room cannot be meant. One build keeps
 *   that default, and another turns it into a literal.
 */
export type RoomParameter = "unused" | "room" | "own" | "unclear" | "constant";

/** A comment, a string, or one character. */
const TOKEN = /\/\/.*|\/\*[^]*?\*\/|(["'`])(?:\\[^]|(?!\1)[^\\])*\1|[^]/g;
const PARAMETER = /^(\.\.\.)?\s*([\p{ID_Continue}$]+)\s*(?:=\s*([^]+))?$/u;
const ARROW_WITHOUT_PARENTHESES = /^[\p{ID_Continue}$]+\s*=>/u;
const USES_ARGUMENTS = /(?<![\w$.])arguments(?:\[|\.length)|(?:\.\.\.|[(,]\s*)arguments\s*[),]/;
/** The source of a bound function. */
const NATIVE = /\{\s*\[native code\]\s*\}$/;
/** A default that no room can be. Minifiers write `!1` for `false`. */
const LITERAL = /^(?:(?:true|false|!0|!1|NaN|-?Infinity)$|-?\.?\d|["'`[])/;
const NULLISH = /^(?:undefined|void 0|null)$/;
/** What stands before or after an operand or a condition. */
const BEFORE_VALUE = String.raw`(?<=(?:[-+*/%<!]=?|[^=]>=?|\bif\s*\(|\$\{)\s*)`;
const AFTER_VALUE = String.raw`(?=\s*(?:[-+*/%<>]|&&|\?[^.?]))`;
/** Bundlers number the names that occur twice. */
const ROOM_NAME = /^_?room(?:\$?\d+)?$/;

/**
 * Reads parameter number `index` (from 0) in the source of a function. The answer decides the results of
 * stored entries, so it must never change.
 */
export function readRoomParameter(fn: (...all: never[]) => unknown, index: number): RoomParameter {
  const source = Function.prototype.toString.call(fn);
  if (USES_ARGUMENTS.test(source) || NATIVE.test(source)) return "unclear";
  const parameters = ARROW_WITHOUT_PARENTHESES.test(source) ? [] : splitParameters(source);
  if (parameters === null) return "unclear";
  const text = parameters[index] ?? parameters.find((each) => each.startsWith("..."));
  if (text === undefined) return "unused";
  if (text.startsWith("{") && fn.length > index) return "room";
  const [, rest, name, byDefault] = PARAMETER.exec(text) ?? [];
  if (name === undefined) return "unclear";
  const word = `(?<![\\w$])${RegExp.escape(name)}(?![\\w$])`;
  const uses = source.match(new RegExp(word, "g"))!.length - 1;
  if (uses === 0) return "unused";
  const usesMember = new RegExp(`${word}\\s*\\??\\.\\s*(?:key|dateMs|send|addJob)\\b`).test(source);
  if (byDefault !== undefined && LITERAL.test(byDefault)) return usesMember ? "unclear" : "own";
  const isNullish = NULLISH.test(byDefault ?? "null");
  const asValue = new RegExp(`${BEFORE_VALUE}${word}(?!\\s*\\??[.[])|${word}${AFTER_VALUE}`, "g");
  if (!isNullish && !byDefault!.startsWith("{") && source.match(asValue)?.length === uses) return "constant";
  if (ROOM_NAME.test(name)) return "room";
  // `options?.key` works without a room, and would give another result with one.
  const needsRoom = new RegExp(`${word}\\s*(?:\\.\\s*key|\\??\\.\\s*(?:dateMs|send|addJob))\\b`).test(source);
  return needsRoom && rest === undefined && isNullish ? "room" : "unclear";
}

/** Returns the parameters without comments; null if their brackets do not match. */
function splitParameters(source: string): readonly string[] | null {
  const parameters = [""];
  let depth = 0;
  for (const [token] of source.matchAll(TOKEN)) {
    if (token.startsWith("//") || token.startsWith("/*") || (depth === 0 && token !== "(")) continue;
    if ("([{".includes(token) && depth++ === 0) continue;
    if (")]}".includes(token) && --depth === 0) return parameters.map((each) => each.trim()).filter(Boolean);
    if (token === "," && depth === 1) parameters.push("");
    else parameters[parameters.length - 1] += token;
  }
  return null;
}
