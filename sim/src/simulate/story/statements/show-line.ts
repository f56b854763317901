import { type Clues, UUID } from "../clues.ts";
import { abridge } from "../show-value.ts";

export const STATEMENT_LENGTH = 160;
export const RESULT_LENGTH = 100;

/** Abridges a text, and escapes what would break its line or command a terminal. */
export function showLine(text: string, clues: Clues, length: number): string {
  const escape = (character: string): string =>
    character === "\n" ? "\\n" : `\\u{${character.codePointAt(0)!.toString(16)}}`;
  return abridge(text.replace(UUID, "$1…"), clues, length).replaceAll(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, escape);
}
