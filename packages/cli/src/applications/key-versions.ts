import { decodeCbor, encodeCbor, QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import {
  KEY_LIST_MAX,
  type KeyedConvertCommand,
  type KeyedOutdatedAnswer,
  type KeyedOutdatedQuery,
} from "@quorate/keyed";
import type { Caller, CallOptions } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";

/** The groups that are asked at the same time. Few, so that users' calls get their turn. */
const GROUPS_AT_ONCE = 8;

/** The stored keys of one keyed machine. */
export interface KeyVersions {
  readonly machine: string;
  /** The number of keys by the version in whose format they are stored. */
  readonly keys: Readonly<Record<number, number>>;
  /** The number of keys below the version that is in force in their group. */
  readonly outdated: number;
}

/** What a conversion of one keyed machine did. */
export interface Conversion {
  readonly machine: string;
  readonly converted: number;
  /** The keys for which `upgrade` threw. */
  readonly failed: readonly string[];
}

/** Returns the names of the keyed machines that the nodes run. */
export async function findKeyedMachines(quorate: Quorate, options: CallOptions): Promise<readonly string[]> {
  const { nodes } = await quorate.machine(catalogMachine).read("without-groups", options);
  return [...new Set(nodes.flatMap(({ state, keyed }) => (state === "removed" ? [] : keyed)))].sort();
}

export async function countKeys(quorate: Quorate, machine: string, options: CallOptions): Promise<KeyVersions> {
  const keys: Record<number, number> = {};
  let outdated = 0;
  await forEachGroup(quorate, machine, options, async (caller) => {
    const answer = await readOutdated(caller, machine, { after: "", limit: 0 }, options);
    for (const [version, count] of answer.counts) {
      keys[version] = (keys[version] ?? 0) + count;
      if (version < answer.version) outdated += count;
    }
  });
  return { machine, keys, outdated };
}

/** Stores all keys of `machine` in the version in force. It is safe to interrupt, and to repeat. */
export async function convertKeys(quorate: Quorate, machine: string, options: CallOptions): Promise<Conversion> {
  let converted = 0;
  const failed: string[] = [];
  await forEachGroup(quorate, machine, options, async (caller) => {
    for (let after: string | null = ""; after !== null;) {
      const { keys, next } = await readOutdated(caller, machine, { after, limit: KEY_LIST_MAX }, options);
      const failedInPage = await convertPage(caller, machine, keys, options);
      converted += keys.length - failedInPage.length;
      failed.push(...failedInPage);
      after = next;
    }
  });
  return { machine, converted, failed: failed.sort() };
}

/** Returns the keys that could not be converted. */
async function convertPage(
  caller: Caller,
  machine: string,
  keys: readonly string[],
  options: CallOptions,
): Promise<readonly string[]> {
  if (keys.length === 0) return [];
  const command: KeyedConvertCommand = ["", { convert: keys }];
  try {
    return decodeCbor((await caller.call(machine, encodeCbor(command), options)).bytes) as readonly string[];
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "MACHINE_FAULT") throw explain(error);
    // One key that exhausts the stack fails the whole command.
    if (keys.length === 1) return keys;
    const half = keys.length >> 1;
    const first = await convertPage(caller, machine, keys.slice(0, half), options);
    return [...first, ...(await convertPage(caller, machine, keys.slice(half), options))];
  }
}

async function readOutdated(
  caller: Caller,
  machine: string,
  page: Omit<KeyedOutdatedQuery, "kind">,
  options: CallOptions,
): Promise<KeyedOutdatedAnswer> {
  const { bytes } = await caller.read(machine, encodeCbor({ kind: "outdated", ...page }), options);
  return decodeCbor(bytes) as KeyedOutdatedAnswer;
}

/** A log refuses the command while an old version of it is in force, as it may be with `--manual-upgrades`. */
function explain(error: unknown): unknown {
  if (!(error instanceof QuorateError) || error.code !== "BAD_COMMAND") return error;
  const words = "the cluster still runs an older release of Quorate: finish its upgrade first";
  return new QuorateError("NOT_ACTIVE", words, { outcome: "not-applied", cause: error });
}

async function forEachGroup(
  { client }: Quorate,
  machine: string,
  options: CallOptions,
  work: (caller: Caller) => Promise<void>,
): Promise<void> {
  const callers = (await client.groups.callersOf(machine, options)).values();
  const worker = async (): Promise<void> => {
    for (const caller of callers) await work(caller);
  };
  await Promise.all(Array.from({ length: GROUPS_AT_ONCE }, worker));
}
