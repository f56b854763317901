import { CheckError } from "../errors.ts";
import { badLineError, type WrittenEvent } from "./line-reader.ts";

/** Deeper nesting would exhaust the stack. */
const DEPTH_MAX = 200;

const SPACE = /(?:[\s,]+|;[^\n\r]*)*/y;
const ATOM = /(?:\\.)?[^\s,;"()[\]{}]*/y;
const STRING_END = /\\[^]|"/g;
const INTEGER = /^[+-]?\d+N?$/;
const FLOAT = /^[+-]?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?M?$/;
const CLOSERS: ReadonlyMap<string, string> = new Map([
  ["[", "]"],
  ["(", ")"],
  ["{", "}"],
]);

/**
 * Parses the maps of a history in EDN: in one vector or list, or one after the other. Keywords and
 * symbols become their text, such as `:ok`, and tags are dropped.
 *
 * @throws CheckError `BAD_FORMAT`, with the line number.
 */
export function parseEdnEvents(text: string): WrittenEvent[] {
  return new EdnParser(text).events();
}

/** The EDN libraries on npm report no positions, and accept a truncated file without an error. */
class EdnParser {
  readonly #text: string;
  #at = 0;
  #line = 1;
  #lineCountedTo = 0;

  constructor(text: string) {
    this.#text = text;
  }

  events(): WrittenEvent[] {
    const first = this.#peek(0);
    if (first !== "[" && first !== "(") return this.#until("", 0, () => this.#event());
    this.#at += 1;
    const events = this.#until(CLOSERS.get(first)!, 0, () => this.#event());
    if (this.#peek(0) !== "") throw this.#expected("the end of the history");
    return events;
  }

  #event(): WrittenEvent {
    const [start, line] = [this.#at, this.#currentLine()];
    const value = this.#value(1);
    const text = this.#text.slice(start, this.#at);
    if (!(value instanceof EdnMap)) throw badLineError(line, "a map such as {:process 0, :type :invoke, …}", text);
    return { fields: value.entries.map(([name, each]) => [String(name).replace(/^:/, ""), each]), text, line };
  }

  /** Reads elements up to `closer`, which is empty for the end of the text. */
  #until<T>(closer: string, depth: number, read: () => T): T[] {
    const line = this.#currentLine();
    const elements: T[] = [];
    for (let next = this.#peek(depth); next !== closer; next = this.#peek(depth)) {
      if (next === "") throw new CheckError("BAD_FORMAT", `the text ends before the closing ${closer}`, line);
      elements.push(read());
    }
    this.#at += closer.length;
    return elements;
  }

  #value(depth: number): unknown {
    const first = this.#peek(depth);
    if (first === '"') return this.#string();
    const closer = CLOSERS.get(first);
    if (closer !== undefined) {
      this.#at += 1;
      const elements = this.#until(closer, depth, () => this.#value(depth + 1));
      return first === "{" ? this.#mapOf(elements) : elements;
    }
    const atom = this.#match(ATOM);
    if (atom === "") throw this.#expected("a value");
    if (atom === "#" && this.#text[this.#at] === "{") {
      this.#at += 1;
      return new Set(this.#until("}", depth, () => this.#value(depth + 1)));
    }
    return /^#(?![#'])/.test(atom) ? this.#value(depth + 1) : valueOfAtom(atom);
  }

  #mapOf(elements: readonly unknown[]): EdnMap {
    if (elements.length % 2 === 1) throw new CheckError("BAD_FORMAT", "a map has a key without a value", this.#line);
    return new EdnMap(elements.flatMap((key, index) => (index % 2 === 0 ? [[key, elements[index + 1]] as const] : [])));
  }

  #string(): string {
    STRING_END.lastIndex = this.#at + 1;
    let end = STRING_END.exec(this.#text);
    while (end !== null && end[0] !== '"') end = STRING_END.exec(this.#text);
    if (end === null) throw this.#expected("a string that ends");
    // Unlike JSON, EDN allows line breaks and tabs in strings.
    const json = this.#text
      .slice(this.#at, end.index + 1)
      .replace(/[\n\r\t]/g, (raw) => JSON.stringify(raw).slice(1, -1));
    try {
      const value = JSON.parse(json) as string;
      this.#at = end.index + 1;
      return value;
    } catch {
      throw this.#expected("strings with the escapes of JSON");
    }
  }

  /** Skips space, comments and discarded forms. Returns the next character; empty at the end. */
  #peek(depth: number): string {
    if (depth > DEPTH_MAX) throw this.#expected(`at most ${DEPTH_MAX} levels of nesting`);
    for (this.#match(SPACE); this.#text.startsWith("#_", this.#at); this.#match(SPACE)) {
      this.#at += 2;
      this.#value(depth + 1);
    }
    return this.#text[this.#at] ?? "";
  }

  #match(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const [matched] = pattern.exec(this.#text)!;
    this.#at += matched.length;
    return matched;
  }

  #currentLine(): number {
    for (; this.#lineCountedTo < this.#at; this.#lineCountedTo++) {
      if (this.#text[this.#lineCountedTo] === "\n") this.#line += 1;
    }
    return this.#line;
  }

  #expected(what: string): CheckError {
    const [rest = ""] = this.#text.slice(this.#at, this.#at + 100).split("\n");
    return badLineError(this.#currentLine(), what, rest === "" ? "the end of the text" : rest);
  }
}

class EdnMap {
  readonly entries: readonly (readonly [unknown, unknown])[];

  constructor(entries: EdnMap["entries"]) {
    this.entries = entries;
  }
}

function valueOfAtom(atom: string): unknown {
  if (atom === "nil") return null;
  if (atom === "true" || atom === "false") return atom === "true";
  if (INTEGER.test(atom)) {
    const digits = atom.replace(/^\+|N$/g, "");
    // Two 64-bit integers must not be rounded to the same number.
    return Number.isSafeInteger(Number(digits)) ? Number(digits) : digits;
  }
  return FLOAT.test(atom) ? Number.parseFloat(atom) : atom;
}
