/** Parses the JSON body of a request, or says why it cannot. No error quotes the body, which may have an `id`. */
import { isUtf8 } from "node:buffer";

import { showFieldName } from "./check-fields.ts";
import { badRequest } from "./failures.ts";

/** It skips a byte order mark. */
const UTF8 = new TextDecoder("utf-8", { fatal: true });
/** An unclosed string matches too, up to the end. Otherwise each of its escaped quotes would start another search. */
const STRING = /"(?:[^"\\]|\\.)*"?/gsu;
const STRING_OR_BRACE = /(?<string>"(?:[^"\\]|\\.)*")(?<colon>\s*:)?|[{}]/gu;

const SEND_JSON = 'Send a JSON object such as {"lock": "report", "ttlMs": 30000}.';
const AVOID_SHELL = "Put the JSON into a file, and send that: curl -d @FILE.";

/** The first bytes of gzip, zlib and Zstandard, and of UTF-16 and UTF-32 with or without a byte order mark. */
const COMPRESSED_HEX = /^(?:1f8b|78(?:01|9c|da)|28b52ffd)/u;
const WIDE_HEX = /^(?:fffe|feff|00|..00)/u;

/** Causes of a syntax error, the first of which applies. The patterns see the text with a NUL in place of each string. */
const SYNTAX_CAUSES: readonly (readonly [pattern: RegExp, cause: string])[] = [
  [/^$/u, `is empty. ${SEND_JSON}`],
  [/^(?:--|[\w.%[\]-]+=|%7B)/iu, `is a form, not JSON. ${SEND_JSON}`],
  [/^@(?!\{)/u, "is the name of a file, not its content. With curl, use -d @FILE, and in PowerShell -d '@FILE'."],
  [
    /^(?:\[object |System\.Collections\.|@\{)/u,
    "names an object that was not encoded. Use JSON.stringify or ConvertTo-Json.",
  ],
  [/^'/u, `is wrapped in single quotes, which cmd.exe does not remove. ${AVOID_SHELL}`],
  [/^\{\s*\\/u, `has backslashes before its quotes, which the shell has not removed. ${AVOID_SHELL}`],
  [/^\{\s*\w/u, `has no quotes around its names. A shell may have removed them. ${AVOID_SHELL}`],
  [/['‘’“”]/u, 'has single or curly quotes, but JSON needs straight double quotes ("). In Python, use json.dumps.'],
  [/:\s*[,}]/u, "has a field without a value. A variable may be empty."],
  [/,\s*[}\]]/u, "has a comma before a closing bracket. Remove it."],
  [/\}\s*\{/u, "has several objects. Send one in each request."],
];

/** @param contentEncoding - the header of the request. */
export function parseJson(body: Buffer, contentEncoding: string | undefined): unknown {
  let text: string;
  let value: unknown;
  try {
    text = UTF8.decode(body);
    value = JSON.parse(text);
  } catch {
    throw badRequest(`The body ${findCause(body, contentEncoding)}`);
  }
  refuseRepeatedFields(text);
  return value;
}

/** `JSON.parse` keeps the last of two fields, and a proxy that checks requests may keep the first. */
function refuseRepeatedFields(validJson: string): void {
  const openObjects: Set<string>[] = [];
  for (const { 0: token, groups } of validJson.matchAll(STRING_OR_BRACE)) {
    if (token === "{") openObjects.push(new Set());
    if (token === "}") openObjects.pop();
    if (groups!["colon"] === undefined) continue;
    const name = JSON.parse(groups!["string"]!) as string;
    const names = openObjects.at(-1)!;
    if (names.has(name)) throw badRequest(`The body has the field ${showFieldName(name)} twice. Send it once.`);
    names.add(name);
  }
}

function findCause(body: Buffer, contentEncoding: string = ""): string {
  const start = body.toString("hex", 0, 4);
  if (COMPRESSED_HEX.test(start) || /gzip|deflate|br|zstd|compress/iu.test(contentEncoding))
    return "is compressed. Send it without Content-Encoding, as plain JSON.";
  if (WIDE_HEX.test(start))
    return "is in UTF-16 or UTF-32, but must be in UTF-8. In PowerShell, write the file with Set-Content -Encoding utf8.";
  if (!isUtf8(body))
    return 'is not in UTF-8. Encode it so. In PowerShell, add -ContentType "application/json; charset=utf-8".';
  const skeleton = UTF8.decode(body).trim().replace(STRING, "\0");
  const known = SYNTAX_CAUSES.find(([pattern]) => pattern.test(skeleton));
  if (known !== undefined) return known[1];
  if (skeleton.startsWith("{") && skeleton.split("{").length > skeleton.split("}").length)
    return "ends before its object does. It may be cut off: check its quotes and braces, and that Content-Length counts bytes.";
  return `is not JSON. ${SEND_JSON}`;
}
