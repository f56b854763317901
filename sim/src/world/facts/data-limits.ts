/** The limits that put the rows of keyed groups on disk, although a run has only a few of them. */
import { Knob, lowerKnobs } from "@quorate/base";
import { hashText, keyedFraction, Purpose } from "./keyed-random.ts";

/** The simulator's own knobs. The budget of most nodes, the longest run of entries without a checkpoint, and a fault. */
const DATA_BYTES_MAX = new Knob("rows.dataBytesMax", Infinity);
export const CHECKPOINT_ENTRIES_MAX: Knob = new Knob("rows.checkpointEntries", Infinity);
export const OMITTED_PERCENT: Knob = new Knob("rows.omittedPercent", 0);

/** In every run, so that damage in a file that nobody reads is repaired before the run ends. */
const SCRUB_MS = 3_000;
/** A changing budget keeps its value for this long. */
const BUDGET_PERIOD_MS = 400;

/** A run with data on disk draws each of these. Null keeps the default. */
export const DATA_LIMITS: Readonly<Record<string, readonly (number | null)[]>> = {
  "rows.dataBytesMax": [0, 0, 0, 500, 2_000, 8_000],
  "rows.checkpointEntries": [3, 6, 12, 30],
  "rows.omittedPercent": [null, null, 30, 100],
  "rows.blockBytes": [64, 64, 256, null],
  "rows.indexedBlocks": [1, 2, 4, null],
  "rows.smallBytesMax": [0, 0, 0, null],
  "rows.filesMax": [2, 3, 4, null],
  // With the defaults, nearly every checkpoint of so few rows would be full.
  "rows.mergeFactor": [0, 0, 1, null],
  "rows.deadShareMax": [1, 1, 1, null],
  "rows.deadBytesMin": [1, 1_000, null, null],
  "rows.deadRowsMin": [1, 1, 2, null],
  "rows.windowKeysMax": [1, 3, null],
  "rows.sliceBytesMax": [1, 500, null],
  "rows.deadSpansMax": [1, 4, null],
  "rows.heldBytesMin": [1, 512, null, null],
  "rows.workingBytesMin": [4_096, 65_536, null, null],
  "rows.headRows": [1, 2, null],
  "rows.loadedBytes": [128, 1_024, null],
  "rows.markedBytesMax": [1, 512, null],
  "rows.openFilesMax": [1, 2, null],
  "rows.scrubMs": [500, null, null],
};

type Limits = Readonly<Record<string, number>>;

/** Half of the seeds get none. */
export function dataLimitsOf(seed: number): Limits {
  if (draw(seed, "data on disk", [true, false])) return {};
  const drawn = Object.entries(DATA_LIMITS).map(([name, values]) => [name, draw(seed, name, values)] as const);
  return Object.fromEntries(drawn.filter(([, value]) => value !== null)) as Limits;
}

export function hasDataOnDisk(limits: Limits = {}): boolean {
  return "rows.dataBytesMax" in limits;
}

/** Sets the knobs of a run, until the returned function is called. */
export function setKnobs(limits: Limits): () => void {
  return lowerKnobs({ "rows.scrubMs": SCRUB_MS, ...limits });
}

/** Of six nodes, one has no budget, and one has it only half of the time, so that its groups load their rows again. */
export function dataBytesMaxOf(seed: number, address: number, nowMs: number): number {
  if (DATA_BYTES_MAX.value === Infinity) return Infinity;
  const kind = draw(seed, `budget of ${address}`, ["none", "changing", "fixed", "fixed", "fixed", "fixed"]);
  const period = Math.floor(nowMs / BUDGET_PERIOD_MS);
  const isFree = kind === "changing" ? draw(seed, `budget of ${address} in ${period}`, [true, false]) : kind === "none";
  return isFree ? Infinity : DATA_BYTES_MAX.value;
}

function draw<T>(seed: number, key: string, choices: readonly T[]): T {
  return choices[Math.floor(keyedFraction(seed, Purpose.program, hashText(key)) * choices.length)]!;
}
