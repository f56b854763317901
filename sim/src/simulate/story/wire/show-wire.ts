/** Formats what travels over a connection. */
import { readableText } from "@quorate/base";
import { type Clues, UUID } from "../clues.ts";
import { abridge, showResult } from "../show-value.ts";
import type { Head } from "./parser.ts";

const START_LENGTH = 100;
/** Libraries set these by themselves. Credentials may be real ones, from the environment of the test. */
const HIDDEN_HEADER =
  /^(?:accept.*|sec-.*|content-(?:length|type)|connection|date|host|keep-alive|transfer-encoding|user-agent|vary|x-powered-by|.*authorization|.*api-?key)$/u;

export function showTitle({ title }: Head, clues: Clues): string {
  return showData(title, clues);
}

export function showHttp(head: Head, body: string, clues: Clues): string {
  const headers = [...head.headers]
    // Express gives each reply a weak ETag.
    .filter(([name, value]) => !HIDDEN_HEADER.test(name) && !(name === "etag" && value.startsWith("W/")))
    .map(([name, value]) => `${name}: ${value}`);
  const shownHeaders = headers.length === 0 ? "" : `[${showData(headers.join(", "), clues)}]`;
  return [showTitle(head, clues), shownHeaders, showData(body, clues)].filter((text) => text !== "").join(" ");
}

/** @param data - has one character for each byte. */
export function showData(data: string, clues: Clues): string {
  const bytes = Buffer.from(data, "latin1");
  const text = readableText(bytes)?.replace(UUID, "$1…");
  if (text === undefined) return showResult(new Uint8Array(bytes), clues);
  return abridge(/[\r\n]/u.test(text) ? JSON.stringify(text) : text, clues, START_LENGTH);
}
