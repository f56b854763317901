/**
 * Keys are converted when they are next used, perhaps many releases later. By then, `upgrade` may have
 * lost the step that they need, and would pass an old state off as a new one. So the leader that
 * activates a version records what its `upgrade` does to a few states. A release that no longer
 * supports the previous version must do the same to them, as long as any key needs the step.
 */
import {
  type Check,
  checkBoolean,
  checkBytes,
  checkInt,
  checkList,
  checkText,
  checkTuple,
  encodeWithMaps,
  type EntryTime,
  QuorateError,
  xxh32,
} from "@quorate/base";
import { KEY_LENGTH_MAX } from "./definition.ts";
import type { KeyStates } from "./key-states.ts";

const SAMPLES_MAX = 8;
/** Larger states are no samples. */
const SAMPLE_BYTES_MAX = 64 << 10;
/** What the clocks show while a proof is made or checked, because `upgrade` may store the date. Stored proofs depend on it. */
export const PROOF_TIME: EntryTime = { dateMs: 1_800_000_000_000, logTimeMs: 0 };

/** What the step to `version` did. The digests are those of states before and after it. */
export type UpgradeProof = readonly [
  version: number,
  hasUpgrade: boolean,
  /** The initial state of the previous version, if it is small and could be converted. */
  initial: readonly (readonly [state: Uint8Array, after: number])[],
  /** Only digests, so that the state of a deleted key is gone. */
  keys: readonly (readonly [key: string, version: number, before: number, after: number])[],
];

const checkVersion = checkInt(1, Number.MAX_SAFE_INTEGER);
const checkDigest = checkInt(0, 0xffffffff);
export const checkUpgradeProofs: Check<readonly UpgradeProof[]> = checkList(
  checkTuple(
    checkVersion,
    checkBoolean,
    checkList(checkTuple(checkBytes(SAMPLE_BYTES_MAX), checkDigest), 1),
    checkList(checkTuple(checkText(KEY_LENGTH_MAX), checkVersion, checkDigest, checkDigest), SAMPLES_MAX),
  ),
  Infinity,
);

/** The `upgrade` of this release, and the keys to which it applies. */
export interface Upgrader<State> {
  readonly name: string;
  readonly versionMin: number;
  readonly hasUpgrade: boolean;
  readonly states: KeyStates<State>;
  convert(state: State, from: number, to: number): State;
  /** Converts in the zone and locale of the process, as for the proofs from before the log rule `fixesSurroundings`. */
  convertLocally(state: State, from: number, to: number): State;
}

/** Returns a proof for each step after `from`, the version in force, up to `to`. */
export function proveUpgrades<State>(
  upgrader: Upgrader<State>,
  initial: State,
  from: number,
  to: number,
): UpgradeProof[] {
  const { states, hasUpgrade, convert } = upgrader;
  const samples: (readonly [key: string, version: number, state: State])[] = [];
  for (const stored of states.after("")) {
    if (samples.push([stored.key, stored.version, states.cells.peek(stored)]) === SAMPLES_MAX) break;
  }
  return Array.from({ length: to - from }, (_none, index): UpgradeProof => {
    const step = from + index + 1;
    const initialSample = attempt(() => {
      const before = convert(initial, from, step - 1);
      return [encodeWithMaps(before, SAMPLE_BYTES_MAX), digestOf(convert(before, step - 1, step))] as const;
    });
    const keySamples = samples.flatMap(([key, version, state]) =>
      attempt(() => [key, version, digestOf(state), digestOf(convert(state, version, step))] as const),
    );
    return [step, hasUpgrade, initialSample, keySamples];
  });
}

/** Returns the proofs of the steps that a stored key still needs. */
export function neededProofs<State>(proofs: readonly UpgradeProof[], { versions }: KeyStates<State>): UpgradeProof[] {
  const oldest = Math.min(...versions.keys());
  return proofs.filter(([version]) => version > oldest);
}

/** @throws QuorateError `LOG_OLDER` if this release has lost a step that a stored key needs. */
export function requireUpgrades<State>(upgrader: Upgrader<State>, proofs: readonly UpgradeProof[]): void {
  const { name, versionMin, states } = upgrader;
  const local = { ...upgrader, convert: upgrader.convertLocally };
  const isLost = (proof: UpgradeProof): boolean => !holds(upgrader, proof) && !holds(local, proof);
  // A release that supports the previous version may also correct the step.
  const lost = neededProofs(proofs, states).findLast((proof) => proof[0] <= versionMin && isLost(proof));
  if (lost === undefined) return;
  const [step] = lost;
  const keys = countKeysBelow(states, step);
  const words =
    `This program cannot go on: ${keys} keys of machine "${name}" are stored in a version below ${step}, and its "upgrade" does not convert them as the release of version ${step} did. ` +
    `Start the previous release again, run "quorate upgrade convert", stop that release in good order, and start this one.`;
  throw new QuorateError("LOG_OLDER", words, {
    outcome: "not-applied",
    detail: { machine: name, version: step - 1, keys },
  });
}

/**
 * Returns a warning if keys are older than this release supports, and older than all proofs. It cannot
 * be told whether they need an `upgrade`.
 */
export function findUnprovenKeys<State>(upgrader: Upgrader<State>, proofs: readonly UpgradeProof[]): string | null {
  const { versionMin, hasUpgrade, states } = upgrader;
  const below = Math.min(versionMin, ...proofs.map(([step]) => step - 1));
  if (hasUpgrade || countKeysBelow(states, below) === 0) return null;
  return `keys are stored in a version below ${below}, and this release has no "upgrade", so it uses them as they are. If their format has changed, start the previous release again. In any case, run: quorate upgrade convert`;
}

export function countKeysBelow<State>({ versions }: KeyStates<State>, version: number): number {
  return [...versions].reduce((sum, [each, count]) => (each < version ? sum + count : sum), 0);
}

function holds<State>({ hasUpgrade, states, convert }: Upgrader<State>, proof: UpgradeProof): boolean {
  const [step, hadUpgrade, initial, keys] = proof;
  if (hadUpgrade && !hasUpgrade) return false;
  const gives = (state: State, from: number, after: number): boolean =>
    attempt(() => digestOf(convert(state, from, step)))[0] === after;
  return (
    initial.every(([bytes, after]) => gives(states.cells.codec.decode(bytes), step - 1, after)) &&
    keys.every(([key, version, before, after]) => {
      const stored = states.get(key);
      if (stored?.version !== version) return true;
      const state = states.cells.peek(stored);
      // A command may have changed the key between the proof and the activation.
      return attempt(() => digestOf(state))[0] !== before || gives(state, version, after);
    })
  );
}

function digestOf(state: unknown): number {
  const bytes = encodeWithMaps(state, SAMPLE_BYTES_MAX);
  return xxh32(bytes, 0, bytes.length) >>> 0;
}

/** Returns no result if `upgrade` throws or a state is too large. The use of the key reports that. */
function attempt<T>(compute: () => T): T[] {
  try {
    return [compute()];
  } catch {
    return [];
  }
}
