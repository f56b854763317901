/**
 * The messages as etcd's JSON gateway has them: bytes as base64, numbers of 64 bits as texts, and no defaults.
 * The conversion in protobufjs would turn a mistyped number or name of an enum into 0.
 */
import { reasonOf } from "@quorate/base";
import { type EtcdError, ownError } from "../errors.ts";
import { clampToSafe, defaultOf, ENUMS, type FieldType, fieldsOf, isMessage, type MessageName } from "../messages.ts";
import { FIELDS_MAX, tooLarge, tooManyFields } from "./limits.ts";
import { PendingBytes } from "./pending-bytes.ts";

const DEPTH_MAX = 100;
const [QUOTE, BACKSLASH, COMMA, OPEN_OBJECT, CLOSE_OBJECT, OPEN_LIST, CLOSE_LIST] = Buffer.from('"\\,{}[]');
const SPACE = 0x20;

export function toJson(name: MessageName, message: object): object {
  const json: Record<string, unknown> = {};
  for (const [key, field] of fieldsOf(name)) {
    const value = (message as Record<string, unknown>)[key] ?? null;
    if (value === null || value === defaultOf(field) || (value as { length?: number }).length === 0) continue;
    json[key] = Array.isArray(value) ? value.map((item) => valueToJson(field[1], item)) : valueToJson(field[1], value);
  }
  return json;
}

function valueToJson(type: FieldType, value: unknown): unknown {
  if (isMessage(type)) return toJson(type, value as object);
  if (type === "bytes") return Buffer.from(value as Uint8Array).toString("base64");
  if (type === "int") return String(value);
  return type in ENUMS ? ENUMS[type as keyof typeof ENUMS][value as number] : value;
}

/** Skips unknown fields, as protobuf does: newer clients send them. */
export function parseMessage(name: MessageName, bytes: Buffer): object {
  let json: unknown;
  try {
    json = JSON.parse(quoteLongNumbers(bytes.toString()));
  } catch (error) {
    throw ownError("invalidArgument", `the request is not JSON: ${reasonOf(error)}`);
  }
  return fromJson(name, json, "the request");
}

/** Python's clients send lease ids as numbers, which `JSON.parse` would round. */
function quoteLongNumbers(text: string): string {
  return text.replace(/((?<!\\)"\s*:\s*)(-?\d{16,20})(?=\s*[,}])/g, '$1"$2"');
}

function fromJson(name: MessageName, json: unknown, where: string): object {
  if (typeof json !== "object" || json === null || Array.isArray(json)) throw mistyped(where, "an object");
  const given = json as Record<string, unknown>;
  const message: Record<string, unknown> = {};
  for (const [key, field] of fieldsOf(name)) {
    const [, type, list] = field;
    const value = given[key] ?? given[key.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())] ?? null;
    if (value === null) message[key] = defaultOf(field);
    else if (list === undefined) message[key] = valueFromJson(type, value, key);
    else if (Array.isArray(value)) message[key] = value.map((item) => valueFromJson(type, item, key));
    else throw mistyped(key, "a list");
  }
  return message;
}

function valueFromJson(type: FieldType, value: unknown, key: string): unknown {
  if (isMessage(type)) return fromJson(type, value, key);
  switch (type) {
    case "bool":
    case "string":
      if (typeof value === (type === "bool" ? "boolean" : type)) return value;
      throw mistyped(key, `a ${type}`);
    case "bytes": {
      const digits = typeof value === "string" ? value.replace(/[\r\n]/g, "") : "?";
      if (digits.length % 4 === 0 && /^[\w+/-]*={0,2}$/.test(digits)) return Buffer.from(digits, "base64");
      throw mistyped(key, "base64");
    }
    case "int":
    case "id": {
      const digits = typeof value === "string" || Number.isSafeInteger(value) ? String(value) : "";
      const integer = /^-?\d{1,19}$/.test(digits) ? BigInt(digits) : null;
      if (integer === null || integer !== BigInt.asIntN(64, integer)) throw mistyped(key, "an integer of 64 bits");
      return type === "id" ? String(integer) : clampToSafe(Number(integer));
    }
    default: {
      const index = ENUMS[type].findIndex((name, number) => value === name || value === number);
      if (index < 0) throw mistyped(key, `one of ${ENUMS[type].join(", ")}`);
      return index;
    }
  }
}

function mistyped(key: string, wanted: string): EtcdError {
  return ownError("invalidArgument", `${key} must be ${wanted}`);
}

/** Cuts a body into the JSON objects that follow each other in it, and refuses those that would be costly to parse. */
export class ObjectSplitter {
  readonly #bytesMax: number;
  readonly #pending = new PendingBytes();
  #depth = 0;
  #fieldCount = 0;
  #place: "structure" | "text" | "escape" = "structure";

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get pendingBytes(): number {
    return this.#pending.length;
  }

  /** @throws EtcdError */
  push(chunk: Buffer, onMessage: (bytes: Buffer) => void): void {
    let start = 0;
    for (let end = 1; end <= chunk.length; end++) {
      const byte = chunk[end - 1]!;
      if (this.#depth > 0 || byte > SPACE) {
        if (this.#pending.length + end - start > this.#bytesMax) throw tooLarge();
        this.#read(byte);
        if (this.#depth > 0) continue;
        this.#fieldCount = 0;
        onMessage(this.#pending.takeWith(chunk.subarray(start, end)));
      }
      start = end;
    }
    this.#pending.add(chunk.subarray(start));
  }

  #read(byte: number): void {
    if (this.#depth === 0 && byte !== OPEN_OBJECT) throw mistyped("the request", "an object");
    if (this.#place === "escape") this.#place = "text";
    else if (this.#place === "text")
      this.#place = byte === QUOTE ? "structure" : byte === BACKSLASH ? "escape" : "text";
    else if (byte === QUOTE) this.#place = "text";
    else if (byte === CLOSE_OBJECT || byte === CLOSE_LIST) this.#depth -= 1;
    else if (byte === OPEN_OBJECT || byte === OPEN_LIST || byte === COMMA) {
      if (++this.#fieldCount > FIELDS_MAX) throw tooManyFields();
      if (byte !== COMMA && ++this.#depth > DEPTH_MAX)
        throw ownError("invalidArgument", `JSON may have ${DEPTH_MAX} levels`);
    }
  }
}
