/** Parses Redis's protocol, in its versions 2 and 3. It only describes, so it accepts any bytes. */
import { ByteQueue } from "../byte-queue.ts";

/** `type` is the first byte, such as `-` for an error. An inline command has the type `*`. */
export type Value =
  | { readonly type: string; readonly text: Buffer | null; readonly items?: never }
  | { readonly type: string; readonly items: readonly Value[]; readonly text?: never };

const SIMPLE = "+-:,(#_";
const SIZED = "$!=";
/** The number of values for each unit of an aggregate's count. */
const AGGREGATES: Readonly<Record<string, number>> = { "*": 1, "~": 1, ">": 1, "%": 2, "|": 2 };

/** It yields when it needs more bytes. */
type Parsing<T> = Generator<void, T>;

export class RespParser {
  readonly #queue = new ByteQueue();
  readonly #parsing: Parsing<never>;

  constructor(onValue: (value: Value, endOffset: number) => void) {
    this.#parsing = this.#parseAll(onValue);
  }

  push(bytes: Uint8Array): void {
    this.#queue.push(bytes);
    this.#parsing.next();
  }

  *#parseAll(onValue: (value: Value, endOffset: number) => void): Parsing<never> {
    for (;;) {
      const value = yield* this.#parse();
      onValue(value, this.#queue.offset);
    }
  }

  *#parse(): Parsing<Value> {
    const line = yield* this.#readLine();
    const [type = " ", rest] = [line[0], line.slice(1)];
    const count = Number(rest);
    if (SIMPLE.includes(type)) return { type, text: type === "_" ? null : Buffer.from(rest) };
    if (!Number.isInteger(count) || !(SIZED.includes(type) || type in AGGREGATES))
      return { type: "*", items: (line.match(/\S+/gu) ?? []).map((word) => ({ type: "$", text: Buffer.from(word) })) };
    if (count < 0) return { type, text: null };
    if (SIZED.includes(type)) {
      while (this.#queue.length < count + 2) yield;
      return { type, text: this.#queue.take(count + 2).subarray(0, count) };
    }
    const items: Value[] = [];
    while (items.length < count * AGGREGATES[type]!) items.push(yield* this.#parse());
    // Attributes precede the value that they describe.
    return type === "|" ? yield* this.#parse() : { type, items };
  }

  *#readLine(): Parsing<string> {
    const queue = this.#queue;
    let end;
    while ((end = queue.peek(queue.length).indexOf("\n")) < 0) yield;
    return queue
      .take(end + 1)
      .toString()
      .trimEnd();
  }
}
