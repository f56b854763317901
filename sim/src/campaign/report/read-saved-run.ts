import {
  createFieldCheck,
  type FieldCheck,
  isListOf,
  isObject,
  isWhole,
  readRepro,
  ReproError,
} from "../../search/read-repro.ts";
import type { Repro } from "../../search/repro.ts";
import { FAULT_KINDS } from "../../world/facts/fault.ts";
import { PLANTED_BUGS, QUORUMS, type RunConfig } from "../facts/config.ts";
import { LOCK_OPERATIONS, STORE_OPERATIONS } from "../facts/operations.ts";
import { configOf } from "../faults/swarm.ts";

/** A sample configuration, which shows the type of each field. */
const SAMPLE: RunConfig = configOf(0, { seconds: 1, nodes: 3, without: [], plant: "none" });

/** Fields whose values are words from a fixed list, or lists of such words. */
const ALLOWED_WORDS: Readonly<Record<string, readonly string[]>> = {
  quorum: QUORUMS,
  plant: PLANTED_BUGS,
  kinds: FAULT_KINDS,
  lockOperations: LOCK_OPERATIONS,
  storeOperations: STORE_OPERATIONS,
};

/** Fields whose number must be at least 1, for example because the simulator divides by it. */
const POSITIVE_NUMBERS: readonly string[] = ["gapMs", "keys", "electionTimeoutMs", "windowSlots"];

/**
 * Reads a run that a campaign has saved, and validates all fields of its configuration.
 *
 * @throws ReproError as `readRepro` does, or `OTHER_MACHINE` if it is a run of a user's code.
 */
export function readSavedRun(file: string): Repro<RunConfig> {
  const repro = readRepro(file);
  if ("replay" in repro) {
    const advice = "Replay it in the program that found it: simulate({ …, replay: readRepro(FILE) }).";
    throw new ReproError("OTHER_MACHINE", `simulate() has saved this run. ${advice}`);
  }
  const must = createFieldCheck(file);
  // Old saved runs lack `backupClients`.
  const fields: Readonly<Record<string, unknown>> = { backupClients: 0, ...repro.config };
  for (const [name, sample] of Object.entries(SAMPLE)) mustBeLike(name, sample, fields[name], must);
  const { moment = "", ticksPerTimeout = 1, burstClients = 0, plan } = fields;
  must(Number(ticksPerTimeout) >= 1, `"config.ticksPerTimeout" must be a number of 1 or more`);
  mustBeLike("burstClients", 0, burstClients, must);
  must(typeof moment === "string", `"config.moment" must be a text`);
  must(plan === undefined || isPlan(plan), `"config.plan" must name a scenario, its workloads and a turn`);
  return repro as Repro<RunConfig>;
}

function mustBeLike(name: string, sample: unknown, value: unknown, must: FieldCheck): void {
  const words = ALLOWED_WORDS[name];
  const isWord = (word: unknown): boolean => words?.includes(word as string) === true;
  if (name === "omittedCalls") {
    must(isListOf(value, isCall), `"config.${name}" must be a list of calls such as "1:4"`);
    return;
  }
  if (typeof sample === "number") {
    const least = POSITIVE_NUMBERS.includes(name) ? 1 : 0;
    must(Number.isFinite(value) && (value as number) >= least, `"config.${name}" must be a number of ${least} or more`);
  } else if (Array.isArray(sample)) {
    must(isListOf(value, isWord), `"config.${name}" must be a list of ${words!.join(", ")}`);
  } else if (words !== undefined) must(isWord(value), `"config.${name}" must be one of ${words.join(", ")}`);
  else must(typeof value === typeof sample, `"config.${name}" must be a ${typeof sample}`);
}

/** `replayRepro` checks that the names exist. */
function isPlan(value: unknown): boolean {
  const isName = (name: unknown): boolean => typeof name === "string";
  return isObject(value) && isName(value["scenario"]) && isListOf(value["workloads"], isName) && isWhole(value["turn"]);
}

function isCall(value: unknown): boolean {
  return typeof value === "string" && /^\d+:\d+\+?$/u.test(value);
}
