import { writeFileSync } from "node:fs";
import type { InvariantId } from "../world/facts/catalogue.ts";
import type { WorldConfig } from "../world/facts/config.ts";
import type { Fault } from "../world/facts/fault.ts";

/** A saved failing run: everything that is needed to replay it, and its expected result. */
export interface Repro<Config extends WorldConfig = WorldConfig> {
  readonly format: 2;
  /** The version of Quorate that has saved the run. Old saved runs lack it. */
  readonly release?: string;
  /** Tells apart two builds with the same version. */
  readonly build?: string;
  /** Names of the state machines. The program that replays the run must have the same ones. */
  readonly machines: readonly string[];
  readonly invariant: InvariantId;
  /** The violated invariant in words. */
  readonly sentence: string;
  readonly witness: string;
  readonly atMs: number;
  /** Hash of the run. If a replay has another hash, the code has changed. */
  readonly hash: string;
  /** Descriptions of the faults. */
  readonly faultList: readonly string[];
  /** The numbers that shrinking reduced, one line for each, for example `faults: 12 → 3`. */
  readonly shrinkLog: readonly string[];
  /** For each fault, the result of the run without it. */
  readonly whyNecessary: readonly string[];
  readonly seed: number;
  readonly config: Config;
  readonly schedule: readonly Fault[];
}

export function writeRepro(file: string, repro: Repro): void {
  writeFileSync(file, `${JSON.stringify(repro, null, 2)}\n`);
}
