/** OpenSSL draws keys from its own generator, which no seed reaches. A run that depends on a key does not repeat. */
import crypto from "node:crypto";
import type { Patch, PatchedCall } from "./patches.ts";

const GENERATORS = ["generateKey", "generateKeySync", "generateKeyPair", "generateKeyPairSync"];
const WARNING =
  "your code generates a key with crypto. Keys do not follow the seed, so a run that depends on one may not repeat: load a fixed key in tests";

export const keyPatches: readonly Patch[] = [
  { target: crypto, names: GENERATORS, handle: warnOfKey },
  { target: Object.getPrototypeOf(crypto.subtle) as object, names: ["generateKey"], handle: warnOfKey },
];

function warnOfKey({ context: { run }, proceed }: PatchedCall): unknown {
  run.warnings.add(WARNING);
  return proceed();
}
