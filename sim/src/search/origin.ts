/**
 * Tells whether a saved run stems from this code. Any change of Quorate's timing gives a seed another run, so the replay of
 * other code may pass although its bug is still there.
 */
import { RELEASE } from "@quorate/base";
import * as fc from "fast-check";

/** `release/build.ts` replaces this text with a digest of the package's code. */
const CODE_DIGEST = "unbundled-source";

/** The fields by which `Repro` and `ApplicationRun` name the code that has saved them. */
interface Origin {
  readonly release?: string;
  readonly build?: string;
}

/** The values that clients draw depend on fast-check. */
export const ORIGIN: Required<Origin> = { release: RELEASE, build: `${CODE_DIGEST}, fast-check ${fc.__version}` };

/** Says which other code has saved a run; null if this code has. */
export function describeOtherOrigin({ release, build }: Origin): string | null {
  if (release === undefined) return `it names no release, and this is Quorate ${RELEASE}`;
  if (release !== RELEASE) return `Quorate ${release} has saved it, and this is ${RELEASE}`;
  return build === ORIGIN.build ? null : `another build of Quorate ${RELEASE}, or of fast-check, has saved it`;
}

export function describeInexactReplay(reason: string, hasFailed: boolean): string {
  const consequence = hasFailed ? "It still fails." : "The ordinary search runs in its place.";
  return `the replay cannot be repeated exactly: ${reason}. ${consequence}`;
}
