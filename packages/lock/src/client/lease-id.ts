/** The id of a lease is its key as CBOR in Base64url, so it can stand in a URL, a header or a shell word. */
import { QuorateError, tupleCodec } from "@quorate/base";

import { checkLeaseKey, decodeLeaseKey, encodeLeaseKey, type LeaseKey } from "../machine/command.ts";

/** Node and browsers have it. No other code of this package may draw a random number. */
declare const crypto: { getRandomValues(bytes: Uint8Array): Uint8Array };

const keyCodec = /* @__PURE__ */ tupleCodec(checkLeaseKey);

export function encodeLeaseId(key: LeaseKey): string {
  return keyCodec.encode(encodeLeaseKey(key)).toBase64({ alphabet: "base64url", omitPadding: true });
}

/** @throws QuorateError `BAD_OPTION`, which does not quote the id. */
export function decodeLeaseId(id: string): LeaseKey {
  try {
    const key = decodeLeaseKey(keyCodec.decode(Uint8Array.fromBase64(id, { alphabet: "base64url" })));
    if (key.sequence === 0 || key.locks.length === 0) throw new TypeError("it names no claim");
    return key;
  } catch (cause) {
    const message =
      "This is not the id of a lease. Pass the whole id that you got with the lock, not its fencing token or its name.";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", cause });
  }
}

export function drawSecret(): string {
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}
