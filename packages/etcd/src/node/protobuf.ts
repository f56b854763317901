/** The messages as protobuf, each behind gRPC's prefix: one byte for compression, and four for the length. */
import protobuf from "protobufjs";
import { reasonOf } from "@quorate/base";
import { EtcdError, ownError } from "../errors.ts";
import {
  clampToSafe,
  defaultOf,
  ENUMS,
  type FieldType,
  fieldsOf,
  type MessageName,
  MESSAGES,
  type Received,
} from "../messages.ts";
import { FIELDS_MAX, tooLarge, tooManyFields } from "./limits.ts";
import { PendingBytes } from "./pending-bytes.ts";

const PREFIX_BYTES = 5;
/** Both have the same bytes. The different names let `Reader` tell them apart. */
const WIRE_TYPES: Partial<Record<FieldType, string>> = { int: "int64", id: "uint64" };

const TYPES = defineTypes();

function defineTypes(): Readonly<Record<MessageName, protobuf.Type>> {
  const names = Object.keys(MESSAGES) as MessageName[];
  const define = (name: MessageName): protobuf.IType => ({
    fields: Object.fromEntries(
      fieldsOf(name).map(([key, [id, type, list]]) => [
        key,
        { id, type: type in ENUMS ? "int32" : (WIRE_TYPES[type] ?? type), ...(list && { rule: "repeated" }) },
      ]),
    ),
  });
  const root = protobuf.Root.fromJSON({ nested: Object.fromEntries(names.map((name) => [name, define(name)])) });
  root.resolveAll();
  for (const name of names) {
    const defaults = root.lookupType(name).ctor.prototype as Record<string, unknown>;
    for (const [key, field] of fieldsOf(name)) defaults[key] = defaultOf(field);
  }
  return Object.fromEntries(names.map((name) => [name, root.lookupType(name)])) as Record<MessageName, protobuf.Type>;
}

/** Returns numbers of 64 bits as `messages.ts` describes them, and counts the fields. */
class Reader extends protobuf.BufferReader {
  fieldsLeft = FIELDS_MAX;

  override tag(): number {
    if (--this.fieldsLeft < 0) throw tooManyFields();
    return super.tag();
  }

  override int64(): protobuf.Long {
    const { low, high } = super.int64();
    return clampToSafe(high * 2 ** 32 + (low >>> 0)) as never;
  }

  override uint64(): protobuf.Long {
    const { low, high } = super.int64();
    return String((BigInt(high) << 32n) + BigInt(low >>> 0)) as never;
  }
}

class Writer extends protobuf.BufferWriter {
  /** Most keys have the lease "0", and protobufjs parses decimal text slowly. */
  override uint64(id: string): protobuf.Writer {
    return id === "0" ? this.uint32(0) : super.uint64(id);
  }
}

/** Its bytes are views of `bytes`. */
export function decodeMessage<N extends MessageName>(name: N, bytes: Buffer): Received<N> {
  try {
    return TYPES[name].decode(new Reader(bytes)) as unknown as Received<N>;
  } catch (error) {
    throw error instanceof EtcdError
      ? error
      : ownError("invalidArgument", `the message is malformed: ${reasonOf(error)}`);
  }
}

export function encodeFrame(name: MessageName, message: object): Buffer {
  const frame = TYPES[name].encode(message, new Writer().bool(false).fixed32(0)).finish(true) as Buffer;
  frame.writeUInt32BE(frame.length - PREFIX_BYTES, 1);
  return frame;
}

/** Cuts the bytes of a gRPC stream into messages. */
export class FrameSplitter {
  readonly #bytesMax: number;
  readonly #pending = new PendingBytes();
  /** Of the next frame, or of its prefix while that is not complete. */
  #wantedBytes = PREFIX_BYTES;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get pendingBytes(): number {
    return this.#pending.length;
  }

  /** @throws EtcdError as soon as a prefix announces too much. */
  push(chunk: Buffer, onMessage: (bytes: Buffer) => void): void {
    if (this.#pending.length + chunk.length < this.#wantedBytes) return this.#pending.add(chunk);
    const bytes = this.#pending.takeWith(chunk);
    let start = 0;
    for (this.#wantedBytes = PREFIX_BYTES; bytes.length - start >= PREFIX_BYTES; this.#wantedBytes = PREFIX_BYTES) {
      if (bytes[start] !== 0) throw ownError("unimplemented", "compressed messages are not served");
      const length = bytes.readUInt32BE(start + 1);
      if (length > this.#bytesMax) throw tooLarge(length);
      this.#wantedBytes += length;
      if (bytes.length - start < this.#wantedBytes) break;
      onMessage(bytes.subarray(start + PREFIX_BYTES, start + this.#wantedBytes));
      start += this.#wantedBytes;
    }
    if (start < bytes.length) this.#pending.add(bytes.subarray(start));
  }
}
