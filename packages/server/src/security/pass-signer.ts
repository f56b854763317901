import { createHmac, timingSafeEqual } from "node:crypto";
import type { PassSigner } from "@quorate/cluster";
import type { PassScope } from "@quorate/sdk";

/** A certificate cannot be revoked, and a worker's URL may pass to another process. So a pass must expire. */
const LIFETIME_MS = 600_000;

/** The number of the holder, the end of the lifetime, and an HMAC. */
const SIGNATURE = /^(\d+)\.(\d+)\.[\w-]+$/;

/**
 * @param key - a secret of this process.
 * @param nowMs - returns monotonic milliseconds.
 * @param mayCall - whether a holder has the right to call a kind of actor now.
 */
export function createPassSigner(
  key: Uint8Array,
  nowMs: () => number,
  mayCall: (holder: string, actor: string) => boolean,
): PassSigner {
  // A pass names its holder by a number: from the hash of a token, a worker could find a token that is easy to guess.
  const holders: string[] = [];
  const numbers = new Map<string, number>();
  const signatureOf = (number: number, endMs: number, { actor, url }: PassScope): string => {
    const signed = JSON.stringify([holders[number], endMs, actor, url]);
    return `${number}.${endMs}.${createHmac("sha256", key).update(signed).digest("base64url")}`;
  };
  return {
    sign({ holder, ...scope }) {
      if (!numbers.has(holder)) numbers.set(holder, holders.push(holder) - 1);
      return signatureOf(numbers.get(holder)!, Math.floor(nowMs()) + LIFETIME_MS, scope);
    },
    verify(signature, scope) {
      const fields = SIGNATURE.exec(signature);
      if (fields === null) return false;
      const [number, endMs] = [Number(fields[1]), Number(fields[2])];
      const holder = holders[number];
      if (holder === undefined || nowMs() >= endMs) return false;
      const [given, expected] = [Buffer.from(signature), Buffer.from(signatureOf(number, endMs, scope))];
      return given.length === expected.length && timingSafeEqual(given, expected) && mayCall(holder, scope.actor);
    },
  };
}
