/** Turns users' values into text. */
import { isPersistentMap } from "@quorate/base";

const WHOLE_LENGTH_MAX = 20_000;

/** @param command - shows a value that is too long for the page. */
export function showWhole(value: unknown, command: string): string {
  return cutText(JSON.stringify(value, replaceSpecial, 2), command);
}

/** @param command - shows the whole text. */
export function cutText(text: string, command: string): string {
  return text.length > WHOLE_LENGTH_MAX ? `${text.slice(0, WHOLE_LENGTH_MAX)}\n… (cut; see ${command})` : text;
}

/** JSON would drop these values, or fail. */
function replaceSpecial(_name: string, value: unknown): unknown {
  if (value instanceof Map) return { Map: [...value] };
  if (value instanceof Set) return { Set: [...value] };
  if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`;
  if (typeof value === "bigint") return `${value}n`;
  if (value === undefined) return "undefined";
  return typeof value === "number" && !Number.isFinite(value) ? String(value) : value;
}

export function showInLine(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value !== "object" || value === null) return String(value);
  if (value instanceof Date) return value.toJSON() ?? "Invalid Date";
  if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`;
  if (Array.isArray(value)) return `[${value.map(showInLine).join(", ")}]`;
  if (value instanceof Set) return `Set {${[...value].map(showInLine).join(", ")}}`;
  if (value instanceof Map || isPersistentMap(value))
    return `Map {${[...value].map((pair) => pair.map(showInLine).join(" → ")).join(", ")}}`;
  const fields = Object.entries(value).map(([name, field]) => `${name}: ${showInLine(field)}`);
  return `{${fields.join(", ")}}`;
}
