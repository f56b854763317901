const HEAD_BYTES = 120;
const REQUEST = /^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) (\/[^\s?]*)/u;
const LINE_BYTES_MAX = 2_048;
/** Another protocol may also begin with `GET /`. */
const REQUEST_LINE = /^[A-Z-]+ \S+ HTTP\/1\.[01]\r\n/u;
const REPLY = /^HTTP\/1\.[01] (\d{3})/u;
/** A segment of a path that has a digit, and is not a version. */
const ID = /\/(?!v\d+(?:\/|$))[^/]*\d[^/]*/gu;

/** Returns "request", the status of a reply, or undefined if `bytes` do not begin an HTTP message. */
export function classifyHttp(bytes: Uint8Array): string | undefined {
  const start = String.fromCharCode(...bytes.subarray(0, LINE_BYTES_MAX));
  return REQUEST_LINE.test(start) ? "request" : REPLY.exec(start)?.[1];
}

/** Names the writes of one connection, so that faults hit a rare kind of request as often as a frequent one. */
export class Topics {
  #request = "a request";

  /** Other bytes than HTTP's are named by their rough length, because they may be masked at random. */
  next(bytes: Uint8Array): string {
    const head = String.fromCharCode(...bytes.subarray(0, HEAD_BYTES));
    const [, method, path] = REQUEST.exec(head) ?? [];
    if (path !== undefined) {
      this.#request = `${method} ${path.replace(ID, "/*")}`;
      return this.#request;
    }
    const status = REPLY.exec(head)?.[1];
    if (status !== undefined) return `${status} for ${this.#request}`;
    return `up to ${2 ** (32 - Math.clz32(bytes.length))} bytes`;
  }
}
