import { crc32c, type RequestId } from "@quorate/base";
import type { Settlement } from "./composite.ts";

/**
 * The rolling digest of a log: 32 bits over all requests and their settlements (final outcomes), in
 * order. Two replicas that applied the same entries but have different digests have diverged. The
 * mixing function is the body of MurmurHash3 (x86, 32 bits; A. Appleby). It spreads bits well, but
 * does not resist deliberate collisions.
 */

/** Returns the digest after one more request was settled. */
export function digestReply(digest: number, request: RequestId, settlement: Settlement): number {
  const { error, bytes } = settlement;
  digest = digestInteger(digest, request.session);
  digest = digestInteger(digest, request.number);
  return digestOutput(digestInteger(digest, settlement.revision), error, bytes);
}

/** Returns the digest after one more result, refusal or effect. `kind` tells these apart. */
export function digestOutput(digest: number, kind: string, bytes: Uint8Array): number {
  for (let index = 0; index < kind.length; index++) digest = mix(digest, kind.charCodeAt(index));
  digest = mix(digest, bytes.length);
  return mix(digest, crc32c(bytes)) >>> 0;
}

/** Returns the digest after a step without a request, such as a clock step. */
export function digestStep(digest: number, revision: number): number {
  return digestInteger(digest, revision) >>> 0;
}

/** Mixes an integer from 0 to 2^53 − 1 into the digest. */
function digestInteger(digest: number, value: number): number {
  return mix(mix(digest, value % 0x100000000), Math.floor(value / 0x100000000));
}

function mix(digest: number, word: number): number {
  let scrambled = Math.imul(word, 0xcc9e2d51);
  scrambled = Math.imul((scrambled << 15) | (scrambled >>> 17), 0x1b873593);
  digest ^= scrambled;
  return (Math.imul((digest << 13) | (digest >>> 19), 5) + 0xe6546b64) | 0;
}
