import { readFileSync } from "node:fs";
import { argument, brandClass } from "@quorate/base";
import { FAULT_KINDS } from "../world/facts/fault.ts";
import { isKnownLimit } from "../world/facts/low-limits.ts";
import { INVARIANTS } from "../world/facts/catalogue.ts";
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

/** Throws `BAD_REPRO` with the text `what`, unless `holds`. */
export type FieldCheck = (holds: boolean, what: string) => void;

export function createFieldCheck(file: string): FieldCheck {
  return (holds, what) => {
    if (!holds)
      throw new ReproError("BAD_REPRO", `${file} is not a saved run of this version of the simulator: ${what}`);
  };
}

function parseRepro(text: string, file: string): Repro {
  const must = createFieldCheck(file);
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
  mustBeWorld(config as Json, "replay" in (repro as Json), must);
  must(Array.isArray(schedule), `"schedule" must be a list of faults`);
  for (const [index, fault] of (schedule as readonly unknown[]).entries()) mustBeFault(index, fault, must);
  return repro as Repro;
}

/** @param isOfUser - whether `simulate` has saved the run. Only then may it have no nodes. */
function mustBeWorld(config: Json, isOfUser: boolean, must: FieldCheck): void {
  const { nodes, kinds, wire, lowLimits = {}, slowDiskShare = 0 } = config;
  const nodesMin = isOfUser ? 0 : 1;
  must(isWhole(nodes) && Number(nodes) >= nodesMin, `"config.nodes" must be a number of ${nodesMin} or more`);
  must(Number(nodes) <= 9, `"config.nodes" must be 9 at most`);
  must(
    isListOf(kinds, (kind) => FAULT_KINDS.includes(kind as never)),
    `"config.kinds" must be a list of ${FAULT_KINDS.join(", ")}`,
  );
  must(typeof wire === "boolean", `"config.wire" must be a boolean`);
  must(
    typeof slowDiskShare === "number" && slowDiskShare >= 0 && slowDiskShare <= 1,
    `"config.slowDiskShare" must be a number from 0 to 1`,
  );
  must(
    isObject(lowLimits) && Object.entries(lowLimits).every(([name, value]) => isKnownLimit(name) && Number(value) >= 0),
    `"config.lowLimits" must have known limits, each a number of 0 or more`,
  );
}

function mustBeFault(index: number, fault: unknown, must: FieldCheck): void {
  const where = `"schedule[${index}]`;
  must(isObject(fault), `${where}" must be a fault`);
  const { kind, ...numbers } = fault as Json;
  must(FAULT_KINDS.includes(kind as never), `${where}.kind" names a fault that is not known: ${String(kind)}`);
  for (const name of ["gapMs", "forMs", "node", "peer", "randomBits"]) {
    must(isWhole(numbers[name]), `${where}.${name}" must be a whole number of 0 or more`);
  }
}

export function isObject(value: unknown): value is Json {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function isListOf(value: unknown, isOne: (each: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(isOne);
}

export function isWhole(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
