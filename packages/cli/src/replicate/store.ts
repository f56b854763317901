import { inspect } from "node:util";
import type { Command } from "commander";

import { showBytes } from "@quorate/base";
import { type Standstill, StoreOperator, type StoreStatus } from "@quorate/sdk";
import { type CommonOptions, timeoutOf, wholeNumber, withCluster } from "../shared/options.ts";
import { print, printJson, printRow, printTable } from "../shared/output.ts";
import { asJson } from "../shared/room-json.ts";

interface StoreOptions extends CommonOptions {
  readonly name?: string;
  readonly force: boolean;
}

/** An upload may take minutes. */
const SNAPSHOT_WAIT_MS = 600_000;
const COMMAND_LENGTH_MAX = 300;

/** Adds the commands for the stores of `q.replicate`. */
export function addStore(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("store");
  withCommon(group.command("status <log>"))
    .description("show the stores of a log, their snapshots, and each replica with its position and lag")
    .action(showStatus);
  const add = (usage: string, description: string): Command =>
    withCommon(group.command(usage).description(description)).option("--name <name>", "the store, if it has a name");
  add("snapshot <log>", "let a replica save a snapshot now, and wait for it").action(saveSnapshot);
  add("skip <log>", "let all replicas pass over a command that halts them")
    .argument("<index>", "its entry in the log", wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .option("--force", "skip it without evidence that it halts every replica", false)
    .action(skip);
  add("forget <log>", "delete the snapshots of a store that is gone for good, and keep no entries for it")
    .option("--force", "forget it although it has snapshots", false)
    .action(forget);
}

function operate<T>(
  log: string,
  options: Omit<StoreOptions, "force">,
  run: (operator: StoreOperator) => Promise<T>,
): Promise<T> {
  return withCluster(options, (quorate) => run(new StoreOperator(quorate.log(log), options.name, timeoutOf(options))));
}

async function showStatus(log: string, options: CommonOptions): Promise<void> {
  const status = await operate(log, options, async (operator) => {
    const { first, last, stores } = await operator.status();
    const watched = stores.map(async (store) => ({
      ...store,
      standstill: await operator.findStandstill(store.name, last),
    }));
    return { first, last, stores: await Promise.all(watched) };
  });
  if (options.json) {
    const stores = status.stores.map((store) => ({
      ...store,
      standstill: store.standstill && toJson(store.standstill),
    }));
    return printJson({ log, ...status, stores });
  }
  print(status.last === 0 ? "the log is empty" : `the log has the entries ${status.first} to ${status.last}`);
  if (status.stores.length === 0) print("no store follows it");
  for (const store of status.stores) {
    printStore(store);
    if (store.standstill !== null && store.halted.length === 0) printStandstill(store.standstill);
  }
}

/** A command may hold values that JSON lacks, such as a bigint. */
function toJson({ after, commands }: Standstill): object {
  return { after, commands: commands.map(({ index, value }) => ({ index, ...asJson("value", value) })) };
}

function printStandstill({ after, commands }: Standstill): void {
  print(`no replica has reported an entry after ${after}. If their processes run, a later command may block them:`);
  for (const { index, value } of commands) printRow(`entry ${index}: ${showCommand(value)}`);
  if (commands.length > 1) print("to find it, restart a blocked process. That command then comes first in this list");
}

/** The date and the seed of a SQLite command would crowd out its statements. */
function showCommand(value: unknown): string {
  const shown = typeof value === "object" && value !== null && "sql" in value ? value.sql : value;
  return inspect(shown, { breakLength: Infinity, compact: true }).slice(0, COMMAND_LENGTH_MAX);
}

function printStore({
  name,
  trims,
  snapshots,
  replicas,
  seededAt,
  skipped,
  disputedAt,
  halt,
  halted,
  failed,
}: StoreStatus): void {
  const saved = snapshots.map(({ index, bytes }) => `entry ${index} (${showBytes(bytes)})`).join(" and ");
  print("");
  print(
    `${name === "" ? "store without a name" : `store ${name}`}: ${saved === "" ? "no snapshot" : `snapshots at ${saved}`}`,
  );
  if (!trims) print("it keeps the log from being trimmed");
  if (seededAt !== null) print(`seeded at entry ${seededAt}`);
  if (skipped.length > 0) print(`skipped entries: ${skipped.join(", ")}`);
  for (const { index, message } of failed) printRow(`the command at entry ${index} has failed: ${message}`);
  if (disputedAt !== null)
    print(`digests have differed at entry ${disputedAt}, so a snapshot needs two replicas that agree`);
  // A replica that starts takes the place of a halted one, but `halt` stays until a replica gets past its entry.
  const failures = halted.length === 0 && halt !== null ? [halt] : halted;
  for (const { owner, message } of failures) printRow(`${owner}: ${message}`);
  if (replicas.length === 0) return print("no replica runs that may write");
  printTable(
    ["replica", "state", "position", "lag"],
    replicas.map(({ owner, state, position, lag }) => [owner, state, position || "-", lag]),
  );
}

async function saveSnapshot(log: string, options: StoreOptions): Promise<void> {
  const snapshot = await operate(log, options, (operator) =>
    operator.saveSnapshot(options.timeout ?? SNAPSHOT_WAIT_MS),
  );
  if (options.json) printJson(snapshot);
  else print(`saved a snapshot at entry ${snapshot.index} (${showBytes(snapshot.bytes)})`);
}

async function skip(log: string, index: number, options: StoreOptions): Promise<void> {
  await operate(log, options, (operator) => operator.skip(index, options.force));
  if (options.json) printJson({ skipped: index });
  else print(`the replicas skip entry ${index}. Start those that have halted`);
}

async function forget(log: string, options: StoreOptions): Promise<void> {
  await operate(log, options, (operator) => operator.forget(options.force));
  if (options.json) printJson({ forgotten: options.name ?? "" });
  else print("the store is forgotten");
}
