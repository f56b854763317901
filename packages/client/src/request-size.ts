import {
  countValues,
  describeRequest,
  QuorateError,
  tooManyValues,
  UNCOUNTED_BYTES_MAX,
  VALUES_MAX,
} from "@quorate/base";
import type { ClientLimits } from "./limits.ts";

/** Returns `TOO_LARGE` for a request that a node would refuse. */
export function findSizeRefusal(
  kind: "call" | "read" | "watch",
  machine: string,
  bytes: Uint8Array,
  { requestBytesMax }: ClientLimits,
): QuorateError | null {
  if (bytes.length <= UNCOUNTED_BYTES_MAX && bytes.length <= requestBytesMax) return null;
  const what = kind === "watch" ? `The watch of "${machine}"` : describeRequest(kind, machine);
  if (bytes.length > requestBytesMax)
    return new QuorateError(
      "TOO_LARGE",
      `${what} has ${bytes.length} bytes, the limit is ${requestBytesMax}: it was not sent. Split it, or store it elsewhere and keep a reference here.`,
      { outcome: "not-applied", detail: { machine, bytes: bytes.length, bytesMax: requestBytesMax } },
    );
  const values = countValues(bytes);
  return values <= VALUES_MAX ? null : tooManyValues(what, values);
}
