import { readFileSync } from "node:fs";
import { argument, brandClass } from "@quorate/base";
import { LOCK_OPERATIONS, STORE_OPERATIONS } from "../campaign/facts/operations.ts";
import { FAULT_KINDS } from "../world/facts/fault.ts";
import { isKnownLimit } from "../world/facts/low-limits.ts";
import { configOf } from "../campaign/faults/swarm.ts";
import { INVARIANTS } from "../world/facts/catalogue.ts";
import { PLANTED_BUGS, QUORUMS, type RunConfig } from "../world/facts/config.ts";
import type { Repro } from "./repro.ts";

/**
 * The reason why a saved run cannot be replayed. These codes are stable.
 * - `UNREADABLE`: the file cannot be read.
 * - `BAD_REPRO`: the file is not a saved run of this version of the simulator.
 * - `OTHER_MACHINE`: the run used other state machines than the program that replays it.
 */
export type ReproCode = "UNREADABLE" | "BAD_REPRO" | "OTHER_MACHINE";

/** Thrown if a saved run cannot be replayed. The message says why and what to do. */
export class ReproError extends Error {
  readonly code: ReproCode;

  constructor(code: ReproCode, message: string) {
    super(message);
    this.name = "ReproError";
    this.code = code;
  }

  static {
    brandClass(this, "ReproError");
  }
}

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
const POSITIVE_NUMBERS: readonly string[] = ["nodes", "gapMs", "keys", "electionTimeoutMs", "windowSlots"];

type Json = Readonly<Record<string, unknown>>;

/**
 * Reads and validates a saved run.
 *
 * @throws an error whose `code` is `UNREADABLE` if the file cannot be read, or `BAD_REPRO` if a field is invalid.
 */
export function readRepro(file: string): Repro {
  argument.checkArguments("readRepro", { file: argument.text(1) }, arguments);
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch (error) {
    throw new ReproError("UNREADABLE", `${file} cannot be read: ${(error as Error).message}`);
  }
  return parseRepro(text, file);
}

function parseRepro(text: string, file: string): Repro {
  const must = (holds: boolean, what: string): void => {
    if (!holds) {
      throw new ReproError("BAD_REPRO", `${file} is not a saved run of this version of the simulator: ${what}`);
    }
  };
  let repro: unknown;
  try {
    repro = JSON.parse(text);
  } catch (error) {
    must(false, `it is no JSON (${(error as Error).message})`);
  }
  must(isObject(repro), "it must be an object");
  const { format, machines, invariant, seed, hash, config, schedule } = repro as Json;
  must(format === 2, `"format" must be 2`);
  must(
    isListOf(machines, (name) => typeof name === "string"),
    `"machines" must be names`,
  );
  must(
    typeof invariant === "string" && Object.hasOwn(INVARIANTS, invariant),
    `"invariant" must be one of the catalogue`,
  );
  must(isWhole(seed), `"seed" must be a whole number of 0 or more`);
  must(typeof hash === "string", `"hash" must be a text`);
  must(isObject(config), `"config" must be an object`);
  // Only an application, whose saved run has a replay, may have no nodes.
  const isProtocol = "replay" in (repro as Json) && (config as Json)["nodes"] === 0;
  // Old saved runs lack `backupClients`.
  const fields: Json = { backupClients: 0, ...(config as Json), ...(isProtocol && { nodes: 1 }) };
  for (const [name, sample] of Object.entries(SAMPLE)) mustBeLike(name, sample, fields[name], must);
  must(((config as Json)["nodes"] as number) <= 9, `"config.nodes" must be 9 at most`);
  const { lowLimits = {}, moment = "", ticksPerTimeout = 1, slowDiskShare = 0 } = fields;
  must(
    typeof slowDiskShare === "number" && slowDiskShare >= 0 && slowDiskShare <= 1,
    `"config.slowDiskShare" must be a number from 0 to 1`,
  );
  must(Number(ticksPerTimeout) >= 1, `"config.ticksPerTimeout" must be a number of 1 or more`);
  must(
    isObject(lowLimits) && Object.entries(lowLimits).every(([name, value]) => isKnownLimit(name) && Number(value) >= 0),
    `"config.lowLimits" must have known limits, each a number of 0 or more`,
  );
  must(typeof moment === "string", `"config.moment" must be a text`);
  must(
    fields["plan"] === undefined || isPlan(fields["plan"]),
    `"config.plan" must name a scenario, its workloads and a turn`,
  );
  must(Array.isArray(schedule), `"schedule" must be a list of faults`);
  for (const [index, fault] of (schedule as readonly unknown[]).entries()) mustBeFault(index, fault, must);
  return repro as Repro;
}

function mustBeLike(name: string, sample: unknown, value: unknown, must: (holds: boolean, what: string) => void): void {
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

function mustBeFault(index: number, fault: unknown, must: (holds: boolean, what: string) => void): void {
  const where = `"schedule[${index}]`;
  must(isObject(fault), `${where}" must be a fault`);
  const { kind, ...numbers } = fault as Json;
  must(FAULT_KINDS.includes(kind as never), `${where}.kind" names a fault that is not known: ${String(kind)}`);
  for (const name of ["gapMs", "forMs", "node", "peer", "randomBits"]) {
    must(isWhole(numbers[name]), `${where}.${name}" must be a whole number of 0 or more`);
  }
}

function isObject(value: unknown): value is Json {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isListOf(value: unknown, isOne: (each: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(isOne);
}

/** `replayRepro` checks that the names exist. To import the scenarios here would put them into the package. */
function isPlan(value: unknown): boolean {
  const isName = (name: unknown): boolean => typeof name === "string";
  return isObject(value) && isName(value["scenario"]) && isListOf(value["workloads"], isName) && isWhole(value["turn"]);
}

function isCall(value: unknown): boolean {
  return typeof value === "string" && /^\d+:\d+\+?$/u.test(value);
}

function isWhole(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
