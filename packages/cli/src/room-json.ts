import { decodeCbor, encodeCbor } from "@quorate/machine";

/** Parses JSON as a value for a room. Throws for an integer that JavaScript would round. */
export function parseRoomJson(text: string): unknown {
  return JSON.parse(text, (_name, value: unknown) => {
    if (Number.isInteger(value) && !Number.isSafeInteger(value))
      throw new RangeError("an integer above 2^53 would be rounded");
    return value;
  });
}

/** Returns `{ [field]: value }` if JSON keeps the encoded value exactly, and otherwise `{ cbor: base64 }`. */
export function toRoomJson(field: string, bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value = decodeCbor(bytes);
    if (Buffer.compare(encodeCbor(parseRoomJson(JSON.stringify(value))), bytes) === 0) return { [field]: value };
  } catch {
    // The value has a bigint or shared references, or is undefined.
  }
  return { cbor: Buffer.from(bytes).toString("base64") };
}
