import { decodeCbor, encodeCbor } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import { BadFrame, fitMessage, FRAME_LIMITS, readText } from "./check.ts";

/** Encodes the status of a replica. Leaves out undefined fields, and cuts texts that are too long. */
export function encodeStatus(status: StatusFields): Uint8Array {
  const fields = Object.entries(status).filter(([, value]) => value !== undefined);
  return encodeCbor(
    Object.fromEntries(fields.map(([name, value]) => [name, typeof value === "string" ? fitMessage(value) : value])),
  );
}

/** Decodes the status of a replica. Throws `BadFrame` if it is invalid. */
export function decodeStatus(encoded: Uint8Array): StatusFields {
  let status: unknown;
  try {
    status = decodeCbor(encoded);
  } catch (cause) {
    throw new BadFrame("the status cannot be decoded", "bytes", cause);
  }
  if (typeof status !== "object" || status === null) throw new BadFrame("the status is not an object");
  const fields = Object.entries(status);
  if (fields.length > FRAME_LIMITS.statusFieldsMax) throw new BadFrame(`a status of ${fields.length} fields`);
  return Object.fromEntries(
    fields.map(([name, content]: [string, unknown]) => [
      readText(name),
      typeof content === "number" ? content : readText(content, FRAME_LIMITS.messageLengthMax),
    ]),
  );
}
