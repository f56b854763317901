import { decodeCbor } from "@quorate/base";

/** The request that follows a query of a reducer. Each event is what `read` would return. */
export interface QueryWatchRequest {
  /** The encoded query, as a read sends it. */
  readonly read: Uint8Array;
  /** The key of the room, if the machine is keyed. A node checks a token's rights against the field of this name. */
  readonly prefix?: string;
}

/** Returns null for any other watch request. */
export function decodeQueryWatch(request: Uint8Array): QueryWatchRequest | null {
  let decoded: unknown;
  try {
    decoded = decodeCbor(request);
  } catch {
    // The machine's own codec accepts the request, or says what is wrong with it.
    return null;
  }
  const { read, prefix } = (decoded ?? {}) as Readonly<Record<string, unknown>>;
  if (!(read instanceof Uint8Array)) return null;
  if (prefix === undefined) return { read };
  return typeof prefix === "string" ? { read, prefix } : null;
}
