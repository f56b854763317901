/** Reads the fields of a request for locks: the JSON body of a POST, or the query of a GET. */
import type { IncomingMessage } from "node:http";

import { showFieldName } from "./check-fields.ts";
import { badRequest, refusal } from "./failures.ts";
import { parseJson } from "./parse-json.ts";

/** Enough for 16 names of 256 characters, even if each character is escaped. */
const BODY_BYTES_MAX = 32 * 1_024;
const BODY_MS_MAX = 5_000;

/** Returns null if the caller has disconnected. Rejects if the body is too large or too slow. */
export function readBody(request: IncomingMessage): Promise<Buffer | null> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const timer = setTimeout(() => {
      const message = `The body did not arrive within ${BODY_MS_MAX} ms. Check the header Content-Length, and repeat the request.`;
      reject(refusal(408, "DEADLINE", message));
    }, BODY_MS_MAX);
    const finish = (body: Buffer | null): void => {
      clearTimeout(timer);
      resolve(body);
    };
    request.on("data", (chunk: Buffer) => {
      const fitted = bytes <= BODY_BYTES_MAX;
      bytes += chunk.length;
      if (bytes <= BODY_BYTES_MAX) return void chunks.push(chunk);
      if (!fitted) return;
      clearTimeout(timer);
      reject(refusal(413, "TOO_LARGE", `The body has more than ${BODY_BYTES_MAX} bytes. No valid request needs that.`));
    });
    request.on("end", () => finish(chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)));
    request.on("close", () => finish(null));
  });
}

/** Ignores the content type, because `curl -d` and Python's `urllib` call every body a form. */
export function parseBody(body: Buffer, query: string, { headers }: IncomingMessage): unknown {
  if (query !== "") throw badRequest("A POST takes no query. Send its fields as JSON in the body.");
  return parseJson(body, headers["content-encoding"]);
}

export function parseQuery(body: Buffer, query: string): unknown {
  if (body.length > 0) throw badRequest("A GET takes no body. Send its fields in the query, as in ?lock=report.");
  try {
    // `URLSearchParams` would replace what it cannot decode, and so name another lock.
    decodeURIComponent(query);
  } catch {
    throw badRequest("The query is not percent-encoded UTF-8. Encode the name of the lock, and write % as %25.");
  }
  const fields = new Map<string, string>();
  for (const [name, value] of new URLSearchParams(query)) {
    if (fields.has(name)) throw badRequest(`The query has the field ${showFieldName(name)} twice. Send it once.`);
    fields.set(name, value);
  }
  return Object.fromEntries(fields);
}
