import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

/** Returns SHA-256 in hexadecimal. `crypto.subtle` is asynchronous, which would reorder calls, and pages without TLS lack it. */
export function hashText(text: string): string {
  return bytesToHex(sha256(new TextEncoder().encode(text)));
}
