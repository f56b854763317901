import { once } from "node:events";

import { type Command, InvalidArgumentError, Option } from "commander";

import { QuorateError } from "@quorate/base";
import { readInput } from "@quorate/io";
import { type LogEntry, POSITION_RULE, type ReplicatedLog } from "@quorate/sdk";
import { type CommonOptions, timeoutOf, wholeNumber, withCluster } from "../shared/options.ts";
import { print, printJson, printMessage, printRow } from "../shared/output.ts";
import { asJson, parseArgument, show } from "../shared/room-json.ts";

/** An index or a position. */
type Place = number | string;

interface TailOptions extends CommonOptions {
  readonly lines: number;
  readonly after?: Place;
  readonly follow: boolean;
}

/** Adds the commands for the logs of `q.log` to `quorate log`. */
export function addLogEntries(group: Command, withCommon: (command: Command) => Command): void {
  const add = (usage: string, description: string): Command =>
    withCommon(group.command(usage).description(description));
  add("append <log> <json>", "append a value to a log, and print its index; - reads it from standard input").action(
    append,
  );
  add("tail <log>", "print the last entries of a log")
    .option("-n, --lines <count>", "how many", wholeNumber(0, Number.MAX_SAFE_INTEGER), 10)
    .addOption(
      new Option("--after <index>", "print all entries after this index or position")
        .argParser(parsePlace)
        .conflicts("lines"),
    )
    .option("-f, --follow", "then wait for further entries", false)
    .action(tail);
  add("trim <log>", "delete the oldest entries of a log")
    .requiredOption("--before <index>", "the index or position of the first entry that stays", parsePlace)
    .action(trim);
}

function parsePlace(text: string): Place {
  if (/^\d{1,15}$/u.test(text)) return Number(text);
  if (/^\d+@\d+$/u.test(text) || (text !== "" && POSITION_RULE(text) === "")) return text;
  throw new InvalidArgumentError("not an index such as 7, or a position such as 7@1234");
}

async function append(name: string, text: string, options: CommonOptions): Promise<void> {
  const value = parseArgument("value", text === "-" ? await readInput("-") : text);
  const index = await withCluster(options, (quorate) => quorate.log(name).append(value, timeoutOf(options)));
  if (options.json) printJson({ index });
  else print(String(index));
}

function tail(name: string, options: TailOptions): Promise<void> {
  return withCluster(options, async (quorate) => {
    const log = quorate.log(name);
    const end = await log.end(timeoutOf(options));
    if (end.index === 0) printMessage(`the log ${JSON.stringify(name)} is empty`);
    let after = options.after ?? end.position;
    for (let page = await readFirstPage(log, end.index, options); page.length > 0;) {
      await printEntries(page, options);
      const last = page.at(-1)!;
      after = last.position;
      // Busy writers must not keep the command from ending.
      if (last.index >= end.index) break;
      page = await log.read({ ...timeoutOf(options), after, limit: end.index - last.index });
    }
    if (options.follow) await follow(log, after, options);
  });
}

async function readFirstPage(log: ReplicatedLog, end: number, options: TailOptions): Promise<readonly LogEntry[]> {
  const { after, lines } = options;
  if (after !== undefined) return log.read({ ...timeoutOf(options), after });
  if (lines === 0) return [];
  const limits = { ...timeoutOf(options), limit: lines };
  try {
    return await log.read({ ...limits, after: Math.max(0, end - lines) });
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "TRIMMED") throw error;
    return log.read(limits);
  }
}

async function follow(log: ReplicatedLog, start: Place, options: CommonOptions): Promise<void> {
  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(signal, () => stop.abort());
  printMessage("following");
  let after = start;
  for await (const entries of log.follow({ after, signal: stop.signal })) {
    await printEntries(entries, options);
    after = entries.at(-1)!.position;
  }
  printMessage(`to resume, use --after ${after}`);
}

async function printEntries(entries: readonly LogEntry[], { json }: CommonOptions): Promise<void> {
  for (const { index, position, value } of entries) {
    if (json) printJson({ index, position, ...asJson("value", value) });
    else printRow(String(index), show(value));
  }
  // A log may exceed the memory.
  if (process.stdout.writableNeedDrain) await once(process.stdout, "drain");
}

function trim(name: string, options: CommonOptions & { readonly before: Place }): Promise<void> {
  return withCluster(options, async (quorate) => {
    const log = quorate.log(name);
    await log.trim(options.before, timeoutOf(options));
    const first = (await log.read({ ...timeoutOf(options), limit: 1 }))[0]?.index ?? 0;
    if (options.json) printJson({ first });
    else print(first === 0 ? "the log is empty" : `the log begins with entry ${first}`);
  });
}
