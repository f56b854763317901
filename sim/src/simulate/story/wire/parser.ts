/**
 * Splits one direction of a connection into the parts that a report shows: HTTP/1 messages, WebSocket frames, or else
 * the single writes. It only describes, so it accepts any bytes. Texts have one character for each byte.
 */

export interface Head {
  /** Such as `POST /charge` or `200`. */
  readonly title: string;
  /** By their names in lower case. */
  readonly headers: ReadonlyMap<string, string>;
}

export type Part =
  | { readonly kind: "head"; readonly head: Head }
  | { readonly kind: "body"; readonly data: string }
  | { readonly kind: "end" }
  | { readonly kind: "message"; readonly label: string; readonly data: string };

/** What the two directions of a connection share. */
export interface Dialogue {
  protocol: "http" | "websocket" | "other";
  /** The titles of the requests that have no reply yet. */
  readonly requests: string[];
}

/** It yields when it needs more bytes. */
type Parsing<T = void> = Generator<void, T>;

const FIRST_LINE = /^(?:([A-Z-]+ \S+) HTTP\/1\.[01]|HTTP\/1\.[01] (\d{3})[^\r\n]*)\r\n/u;
/** A proxy may pass on a first line in pieces. */
const BEGINNINGS = ["HTTP/1.", "GET /", "HEAD /", "POST /", "PUT /", "PATCH /", "DELETE /", "OPTIONS /"];
const CONTROL_FRAMES: Readonly<Record<number, string>> = { 8: "close", 9: "ping", 10: "pong" };

export class WireParser {
  readonly #dialogue: Dialogue;
  readonly #onPart: (part: Part, endOffset: number) => void;
  readonly #parsing = this.#parse();
  #rest = "";
  #offset = 0;

  constructor(dialogue: Dialogue, onPart: (part: Part, endOffset: number) => void) {
    this.#dialogue = dialogue;
    this.#onPart = onPart;
  }

  push(bytes: Uint8Array): void {
    this.#rest += Buffer.from(bytes).toString("latin1");
    this.#parsing.next();
  }

  *#parse(): Parsing {
    const dialogue = this.#dialogue;
    for (;;) {
      while (this.#rest === "" || (dialogue.protocol === "http" && isPartOfFirstLine(this.#rest))) yield;
      if (dialogue.protocol === "websocket") yield* this.#parseFrame();
      else if (FIRST_LINE.test(this.#rest)) yield* this.#parseHttp();
      else {
        dialogue.protocol = "other";
        this.#emit({ kind: "message", label: "", data: this.#take(Infinity) });
      }
    }
  }

  *#parseHttp(): Parsing {
    const [, request, status = ""] = FIRST_LINE.exec(this.#rest)!;
    yield* this.#readLine();
    const headers = yield* this.#readHeaders();
    if (status.startsWith("1") && status !== "101") return;
    const answered = request === undefined ? this.#dialogue.requests.shift() : undefined;
    if (request !== undefined) this.#dialogue.requests.push(request);
    if (status === "101")
      this.#dialogue.protocol = headers.get("upgrade")?.toLowerCase() === "websocket" ? "websocket" : "other";
    this.#emit({ kind: "head", head: { title: request ?? status, headers } });
    if (!["101", "204", "304"].includes(status) && answered?.startsWith("HEAD ") !== true) {
      if (headers.has("transfer-encoding")) yield* this.#parseChunks();
      else yield* this.#parseBody(Number(headers.get("content-length") ?? (request === undefined ? Infinity : 0)));
    }
    this.#emit({ kind: "end" });
  }

  *#parseChunks(): Parsing {
    for (let size; (size = Number.parseInt(yield* this.#readLine(), 16)) > 0;) {
      yield* this.#parseBody(size);
      yield* this.#readLine();
    }
    yield* this.#readHeaders();
  }

  *#parseBody(size: number): Parsing {
    for (let left = size; left >= 1;) {
      while (this.#rest === "") yield;
      const data = this.#take(left);
      left -= data.length;
      this.#emit({ kind: "body", data });
    }
  }

  /** RFC 6455, section 5.2. */
  *#parseFrame(): Parsing {
    const [first = 0, second = 0] = yield* this.#readBytes(2);
    let size = second & 0x7f;
    if (size === 126) size = (yield* this.#readBytes(2)).readUInt16BE();
    else if (size === 127) size = Number((yield* this.#readBytes(8)).readBigUInt64BE());
    const mask = yield* this.#readBytes(second & 0x80 ? 4 : 0);
    const payload = Buffer.from((yield* this.#readBytes(size)).map((byte, index) => byte ^ (mask[index % 4] ?? 0)));
    const control = CONTROL_FRAMES[first & 0x0f];
    const code = control === "close" && size >= 2 ? ` ${payload.readUInt16BE()}` : "";
    const label = `WebSocket ${control ?? (first & 0x40 ? "compressed message" : "message")}${code}`;
    this.#emit({ kind: "message", label, data: payload.toString("latin1", code === "" ? 0 : 2) });
  }

  *#readHeaders(): Parsing<Map<string, string>> {
    const headers = new Map<string, string>();
    for (let line; (line = yield* this.#readLine()) !== "";) {
      const [name = "", ...value] = line.split(":");
      headers.set(name.toLowerCase(), value.join(":").trim());
    }
    return headers;
  }

  *#readLine(): Parsing<string> {
    while (!this.#rest.includes("\n")) yield;
    return this.#take(this.#rest.indexOf("\n") + 1).trimEnd();
  }

  *#readBytes(count: number): Parsing<Buffer> {
    while (this.#rest.length < count) yield;
    return Buffer.from(this.#take(count), "latin1");
  }

  #take(most: number): string {
    const taken = this.#rest.slice(0, most);
    this.#rest = this.#rest.slice(taken.length);
    this.#offset += taken.length;
    return taken;
  }

  #emit(part: Part): void {
    this.#onPart(part, this.#offset);
  }
}

function isPartOfFirstLine(text: string): boolean {
  return !text.includes("\n") && BEGINNINGS.some((each) => each.startsWith(text) || text.startsWith(each));
}
