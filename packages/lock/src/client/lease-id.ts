/** The id of a lease is its key as CBOR in Base64url, so it can stand in a URL, a header or a shell word. */
import { QuorateError, tupleCodec } from "@quorate/base";

import { checkLeaseKey, decodeLeaseKey, encodeLeaseKey, type LeaseKey } from "../machine/command.ts";

/** Node and browsers have it. No other code of this package may draw a random number. */
declare const crypto: { getRandomValues(words: Uint32Array): Uint32Array };

const keyCodec = /* @__PURE__ */ tupleCodec(checkLeaseKey);

export function encodeLeaseId(key: LeaseKey): string {
  const base64 = btoa(String.fromCharCode(...keyCodec.encode(encodeLeaseKey(key))));
  return base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** @throws QuorateError `BAD_OPTION`, which does not quote the id. */
export function decodeLeaseId(id: string): LeaseKey {
  try {
    const binary = atob(id.replaceAll("-", "+").replaceAll("_", "/"));
    const key = decodeLeaseKey(keyCodec.decode(Uint8Array.from(binary, (letter) => letter.charCodeAt(0))));
    if (key.sequence === 0 || key.locks.length === 0) throw new TypeError("it names no claim");
    return key;
  } catch (cause) {
    const message =
      "This is not the id of a lease. Pass the whole id that you got with the lock, not its fencing token or its name.";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", cause });
  }
}

export function drawSecret(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(4)), (word) => word.toString(16).padStart(8, "0")).join("");
}

/** @param requestId - a UUID, with or without its hyphens. */
export function secretOfRequestId(requestId: string): string {
  return requestId.replaceAll("-", "").toLowerCase();
}
