import { type Check, checkInt, checkList, checkOneOf, checkText, checkTuple } from "@quorate/base";

/** The tally of a machine of the application after `slot`, or the checksum of its state (stop rule 10). */
export type Mark = readonly [kind: "tally" | "state", machine: string, slot: number, checksum: number];

/** What a replica has computed, and what a replay of its log must compute again. */
export interface Results {
  /** 0 if `digest` means nothing. */
  readonly slot: number;
  /** The digest of all results up to `slot`. */
  readonly digest: number;
  readonly marks: readonly Mark[];
}

export const NO_RESULTS: Results = { slot: 0, digest: 0, marks: [] };

export const checkNatural: Check<number> = checkInt(0, Number.MAX_SAFE_INTEGER);
export const checkMachineName: Check<string> = checkText(Number.MAX_SAFE_INTEGER);
export const checkMarks: Check<readonly Mark[]> = checkList(
  checkTuple(checkOneOf("tally", "state"), checkMachineName, checkNatural, checkNatural),
  Number.MAX_SAFE_INTEGER,
);
