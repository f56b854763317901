import { sha256 } from "@noble/hashes/sha2.js";

/** Returns SHA-256. `crypto.subtle` is asynchronous, which would reorder calls, and pages without TLS lack it. */
export function digestBytes(bytes: Uint8Array): Uint8Array {
  return sha256(bytes);
}

export function digestText(text: string): Uint8Array {
  return digestBytes(new TextEncoder().encode(text));
}

/** The same in hexadecimal. */
export function hashText(text: string): string {
  return digestText(text).toHex();
}
