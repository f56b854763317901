import { buffer } from "node:stream/consumers";

import { escapeControlsInLines } from "@quorate/io";
import type { KvEntry } from "@quorate/kv";
import { print } from "../../shared/output.ts";

type Valued = Pick<KvEntry, "value" | "text">;

/**
 * Returns a value from the command line: the argument itself, or all of standard input if the
 * argument is `-`.
 */
export async function valueFrom(argument: string): Promise<string | Uint8Array> {
  return argument === "-" ? new Uint8Array(await buffer(process.stdin)) : argument;
}

/** A value in JSON: as text in `value`, or in `base64` if it is not valid UTF-8. */
export type JsonValue = { readonly value: string } | { readonly value: null; readonly base64: string };

export function jsonValue(entry: Valued): JsonValue {
  const text = textOf(entry);
  return text === null ? { value: null, base64: entry.value.toBase64() } : { value: text };
}

/** Returns a value as one line of output: its text, or a note that it is binary. */
export function lineOf(entry: Valued): string {
  return textOf(entry) ?? `(${entry.value.length} bytes, not text)`;
}

/** Returns the value as text, or null if it is not valid UTF-8. */
export function textOf(entry: Valued): string | null {
  try {
    return entry.text;
  } catch (error) {
    if (error instanceof TypeError) return null;
    throw error;
  }
}

/** Binary values go to a pipe unchanged, so that the output can be redirected to a file. */
export function printValue(entry: Valued, isRaw: boolean): void {
  if (process.stdout.isTTY) process.stdout.write(`${escapeControlsInLines(lineOf(entry))}${isRaw ? "" : "\n"}`);
  else if (isRaw || textOf(entry) === null) process.stdout.write(entry.value);
  else print(lineOf(entry));
}
