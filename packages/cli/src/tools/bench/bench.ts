import { type Command, InvalidArgumentError, Option } from "commander";

import type { Quorate } from "@quorate/sdk";
import { benchAvailability } from "./bench-availability.ts";
import { Load, type Measurement, pause } from "./load.ts";
import { type CommonOptions, parseDurationMs, timeoutOf, wholeNumber, withCluster } from "../../shared/options.ts";
import { print, printJson, printTable } from "../../shared/output.ts";

interface BenchOptions extends CommonOptions {
  readonly callers: number;
  readonly valueBytes: number;
  readonly duration: number;
  readonly availability?: number;
}

/** Before each measurement, the same load runs for this many milliseconds. */
const WARM_UP_MS = 500;
/** Number of keys that are written and read. */
const KEY_COUNT = 1_000;
/** Prefix of the keys and locks that this command uses. They disappear when its session ends. */
const KEY_PREFIX = "quorate/bench/";

const HELP = `
A lock round acquires a lock and releases it. "One by one" shows how long a single caller waits, and
the lines with many callers show how much the cluster can do.

Puts and lock rounds wait until a majority of the nodes has them on disk, so their times are mostly
those of your disks and your network. Do not run this command while others need the cluster, because it
sends as many requests as possible. At the end, it deletes everything that it has written.

--availability is light enough for production. It sends ten writes a second on a fixed schedule, to one
group after the other, and changes no data. A call is down if it fails or takes over a second.`;

/** Adds the command `quorate bench`, which measures how fast the user's cluster is. */
export function addBench(program: Command, withCommon: (command: Command) => Command): void {
  withCommon(program.command("bench"))
    .option("--callers <number>", "calls at the same time", wholeNumber(1, 10_000), 64)
    .option("--value-bytes <bytes>", "size of each value", wholeNumber(0, 1 << 20), 256)
    .addOption(
      new Option("--duration <duration>", "duration of each of the six measurements")
        .argParser(parseDurationMs)
        .default(2_000, "2s"),
    )
    .addOption(
      new Option("--availability <duration>", "measure the availability instead, for a time such as 24h")
        .argParser(parsePeriod)
        .conflicts(["callers", "valueBytes", "duration"]),
    )
    .addHelpText("after", HELP)
    .action(async (options: BenchOptions) => {
      if (options.availability !== undefined) return benchAvailability(options.availability, options);
      const seconds = Math.ceil((6 * (WARM_UP_MS + options.duration)) / 1_000);
      if (!options.json) process.stderr.write(`measuring for ${seconds} s …\n`);
      const rows = await withCluster(options, (quorate) => measureAll(quorate, options));
      if (options.json) return printJson({ callers: options.callers, valueBytes: options.valueBytes, rows });
      printTable(
        ["", "per second", "half within", "99 of 100 within", "999 of 1000 within", "failed"],
        rows.map(({ what, callers, perSecond, p50Ms, p99Ms, p999Ms, failed }) => [
          `${what}, ${callers === 1 ? "one by one" : `${callers} at a time`}`,
          perSecond,
          ...[p50Ms, p99Ms, p999Ms].map((ms) => `${ms} ms`),
          failed,
        ]),
      );
      const { error } = rows.find(({ error }) => error !== "") ?? { error: "" };
      if (error !== "") for (const line of ["", `The first failure: ${error}`]) print(line);
    });
}

function parsePeriod(text: string): number {
  const ms = parseDurationMs(text);
  if (ms < 1_000) throw new InvalidArgumentError("it must be at least a second, and needs a unit: 60s, 24h");
  return ms;
}

/** One line of the result. Times are in milliseconds. */
interface Row {
  readonly what: string;
  readonly callers: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly failed: number;
  /** Message of the first error; empty if there was none. */
  readonly error: string;
}

async function measureAll({ kv, lock }: Quorate, options: BenchOptions): Promise<readonly Row[]> {
  const value = new Uint8Array(options.valueBytes).fill(120);
  const keyOf = (caller: number, index: number): string =>
    `${KEY_PREFIX}${(caller + index * options.callers) % KEY_COUNT}`;
  const limit = timeoutOf(options);
  const operations = {
    puts: (caller: number, index: number) => kv.put(keyOf(caller, index), value, { ...limit, ephemeral: true }),
    gets: (caller: number, index: number) => kv.get(keyOf(caller, index), limit),
    "lock rounds": (caller: number) => lock.withLock(`${KEY_PREFIX}${caller}`, () => undefined, limit),
  };
  const rows: Row[] = [];
  for (const [what, call] of Object.entries(operations)) {
    for (const callers of new Set([1, options.callers])) {
      const load = new Load(callers, call);
      await pause(WARM_UP_MS);
      const measured = await load.measure(options.duration);
      await load.stop();
      rows.push(toRow(what, callers, measured));
    }
  }
  return rows;
}

function toRow(what: string, callers: number, measured: Measurement): Row {
  const { seconds, count, failed, firstError, percentileMs } = measured;
  if (count === 0) throw firstError as Error;
  const ms = (percentage: number): number => Number(percentileMs(percentage).toPrecision(2));
  const error = firstError === null ? "" : (firstError as Error).message;
  const perSecond = Math.round(count / seconds);
  return { what, callers, perSecond, p50Ms: ms(50), p99Ms: ms(99), p999Ms: ms(99.9), failed, error };
}
