/** The framing and the fields of Postgres's protocol, version 3. */
import { ByteQueue } from "../byte-queue.ts";

const PROTOCOL_3 = 196_608;

export interface Frame {
  /** Empty for the first messages of a client, which have no type. */
  readonly type: string;
  readonly body: Buffer;
}

/** Splits one direction of a connection into messages. */
export class Frames extends ByteQueue {
  /** Returns null until the next message is complete. */
  next(hasType: boolean = true): Frame | null {
    const typeBytes = hasType ? 1 : 0;
    if (this.length < typeBytes + 4) return null;
    const size = typeBytes + Math.max(4, this.peek(typeBytes + 4).readUInt32BE(typeBytes));
    if (this.length < size) return null;
    const frame = this.take(size);
    return { type: frame.toString("latin1", 0, typeBytes), body: frame.subarray(typeBytes + 4) };
  }
}

/** Reads the fields of a body in order. A client may send any bytes, so fields beyond the end are empty. */
export class Fields {
  #rest: Buffer;

  constructor(body: Buffer) {
    this.#rest = body;
  }

  bytes(count: number): Buffer {
    const bytes = this.#rest.subarray(0, count);
    this.#rest = this.#rest.subarray(count);
    return bytes;
  }

  integer(size: 2 | 4): number {
    const bytes = this.bytes(size);
    if (bytes.length < size) return 0;
    return size === 2 ? bytes.readUInt16BE() : bytes.readInt32BE();
  }

  text(): string {
    const text = this.bytes(Math.max(0, this.#rest.indexOf(0))).toString();
    this.bytes(1);
    return text;
  }

  /** Reads a count, and so many items. */
  list<T>(readItem: () => T): T[] {
    return Array.from({ length: this.integer(2) }, readItem);
  }

  /** The values of a row, or the parameters of a statement. */
  values(): (Buffer | null)[] {
    return this.list(() => {
      const size = this.integer(4);
      return size < 0 ? null : this.bytes(size);
    });
  }
}

export function readRow(body: Buffer): (Buffer | null)[] {
  return new Fields(body).values();
}

export function readColumnNames(body: Buffer): string[] {
  const fields = new Fields(body);
  return fields.list(() => {
    const name = fields.text();
    // Its table, number, type, size, modifier and format.
    fields.bytes(18);
    return name;
  });
}

/** Such as `error 40001: could not serialize access`. */
export function readError(body: Buffer): string {
  const parts = new Map(
    body
      .toString()
      .split("\0")
      .map((part) => [part[0], part.slice(1)]),
  );
  return `error ${parts.get("C")}: ${parts.get("M")}`;
}

export function encodeStartup(parameters: Readonly<Record<string, string>>): Buffer {
  const body = Buffer.from(`${Object.entries(parameters).flat().join("\0")}\0\0`);
  return Buffer.concat([encodeInteger(8 + body.length), encodeInteger(PROTOCOL_3), body]);
}

export function encodeQuery(sql: string): Buffer {
  const body = Buffer.from(`${sql}\0`);
  return Buffer.concat([Buffer.from("Q"), encodeInteger(4 + body.length), body]);
}

function encodeInteger(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}
