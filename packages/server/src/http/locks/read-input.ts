/** Reads the fields of a request for locks: the JSON body of a POST, or the query of a GET. */
import type { IncomingMessage } from "node:http";

import { badRequest, refusal } from "./failures.ts";

/** Enough for 16 names of 256 characters, even if each character is escaped. */
const BODY_BYTES_MAX = 32 * 1_024;
const BODY_MS_MAX = 5_000;
const UTF8 = new TextDecoder("utf-8", { fatal: true });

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
export function parseBody(body: Buffer, query: string): unknown {
  if (query !== "") throw badRequest("A POST takes no query. Send its fields as JSON in the body.");
  try {
    return JSON.parse(UTF8.decode(body));
  } catch {
    // The parser's message would quote the body, which may have an id.
    throw badRequest('The body is not JSON in UTF-8. Send an object such as {"lock": "report", "ttlMs": 30000}.');
  }
}

export function parseQuery(body: Buffer, query: string): unknown {
  if (body.length > 0) throw badRequest("A GET takes no body. Send its fields in the query, as in ?lock=report.");
  try {
    // `URLSearchParams` would replace what it cannot decode, and so name another lock.
    decodeURIComponent(query);
  } catch {
    throw badRequest("The query is not percent-encoded UTF-8. Encode the name of the lock, and write % as %25.");
  }
  const parameters = new URLSearchParams(query);
  const fields = Object.fromEntries(parameters);
  if (Object.keys(fields).length < parameters.size) throw badRequest("The query has a field twice. Send each once.");
  return fields;
}
