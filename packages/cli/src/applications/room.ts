import type { Command } from "commander";

import { APP_MACHINE } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { readInput, shellWord } from "@quorate/io";
import { inUsersWords, withId } from "@quorate/sdk";
import { findKeyedMachines } from "./key-versions.ts";
import { findRooms, listDeployedRooms, type NamedRooms } from "./named-rooms.ts";
import { type CommonOptions, parsePath, timeoutOf, wholeNumber, withCluster } from "../shared/options.ts";
import { print, printJson, printMessage, printRow } from "../shared/output.ts";
import { exportRooms, importRooms, readRooms } from "./room-files.ts";
import { asJson, parseArgument, show } from "../shared/room-json.ts";

interface ListOptions extends CommonOptions {
  readonly after: string;
  readonly limit?: number;
  readonly states: boolean;
}

interface WatchOptions extends CommonOptions {
  readonly exact: boolean;
  readonly cursor?: string;
}

const HELP = `
MACHINE is a keyed machine, or the name of a deployed room. For the latter, a command or query names the function with
its argument: quorate room call accounts ann '{"deposit":500}'`;

/** Adds the commands of `quorate room`. */
export function addRoom(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("room").addHelpText("after", HELP);
  const add = (usage: string, description: string): Command =>
    withCommon(group.command(usage).description(description));
  add("list [machine] [prefix]", "list the rooms of a keyed machine, or the keyed machines")
    .option("--after <key>", "begin after this key", "")
    .option("--limit <count>", "print at most this many rooms", wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .option("--states", "print the states, too", false)
    .action(list);
  add("get <machine> <key>", "print the state of a room")
    .option("--query <json>", "print the answer to this query instead")
    .action(get);
  add("call <machine> <key> <json>", "send a command to a room; - reads it from standard input").action(call);
  add("watch <machine> [prefix]", "print rooms, and again when they change")
    .option("--exact", "watch only the room with this key", false)
    .option("--cursor <cursor>", "resume after the cursor that an earlier watch has printed")
    .action(watch);
  add("delete <machine> <key>", "delete a room without asking its reducer").action(remove);
  add("export <machine> <file>", "write rooms to a new file, as lines of JSON; - is standard output")
    .option("--prefix <prefix>", "only rooms whose keys start with this text", "")
    .action(exportTo);
  add("import <machine> <file>", "create rooms from an export; - is standard input")
    .option("--overwrite", "replace rooms that exist", false)
    .action(importFrom);
}

/** @param id - the room that errors name; empty for all. */
function withRooms<T>(
  machine: string,
  id: string,
  options: CommonOptions,
  work: (rooms: NamedRooms) => Promise<T>,
): Promise<T> {
  return withCluster(options, async (quorate) => {
    const rooms = await findRooms(quorate, machine, timeoutOf(options));
    return work(rooms).catch((error: unknown) => {
      throw rooms.start === "" ? error : inUsersWords(error, rooms.start + id);
    });
  });
}

async function list(machine: string | undefined, prefix: string | undefined, options: ListOptions): Promise<void> {
  if (machine === undefined) {
    if (options.states || options.after !== "" || options.limit !== undefined)
      throw new QuorateError("BAD_OPTION", "--after, --limit and --states need a machine", { outcome: "not-applied" });
    const names = await withCluster(options, async (quorate) => [
      ...(await findKeyedMachines(quorate, timeoutOf(options))).filter((name) => name !== APP_MACHINE),
      ...(await listDeployedRooms(quorate, timeoutOf(options))),
    ]);
    for (const name of names) print(options.json ? JSON.stringify({ machine: name }) : name);
    return;
  }
  await withRooms(machine, "", options, async ({ all: { rooms }, start }) => {
    const part = { ...timeoutOf(options), prefix: start + (prefix ?? ""), after: start + options.after };
    let count = 0;
    for await (const item of options.states ? rooms.entries(part) : rooms.keys(part)) {
      const key = (typeof item === "string" ? item : item[0]).slice(start.length);
      if (typeof item === "string") print(options.json ? JSON.stringify({ key }) : key);
      else if (options.json) printJson({ key, ...asJson("state", item[1]) });
      else printRow(key, show(item[1]));
      if (++count === options.limit) return;
    }
  });
}

async function get(machine: string, key: string, options: CommonOptions & { readonly query?: string }): Promise<void> {
  if (options.query !== undefined) {
    const query = parseArgument("query", options.query);
    const answer = await withRooms(machine, key, options, (rooms) => rooms.ask(key, query));
    return printValue(key, "answer", answer, options);
  }
  const room = await withRooms(machine, key, options, ({ all, start }) => all.get(start + key, timeoutOf(options)));
  if (room !== null) return printValue(key, "state", room.state, options);
  process.exitCode = 1;
  if (options.json) printJson({ key });
  else printMessage(`no room "${key}": it has the initial state`);
}

async function call(machine: string, key: string, text: string, options: CommonOptions): Promise<void> {
  const command = parseArgument("command", text === "-" ? await readInput("-") : text);
  const result = await withRooms(machine, key, options, (rooms) => rooms.call(key, command));
  printValue(key, "result", result, options);
}

async function watch(machine: string, prefix: string | undefined, options: WatchOptions): Promise<void> {
  const { json, exact, cursor } = options;
  if (exact && prefix === undefined)
    throw new QuorateError("BAD_OPTION", "--exact needs a key", { outcome: "not-applied" });
  await withRooms(machine, "", options, async ({ all: { rooms }, start }) => {
    const stop = new AbortController();
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(signal, () => stop.abort());
    const events = rooms.watchAll({
      prefix: start + (prefix ?? ""),
      signal: stop.signal,
      ...(cursor === undefined ? {} : { cursor }),
    });
    try {
      for await (const found of events) {
        const event = withId(start, found);
        const type = event.kind;
        if (event.kind === "reset" && exact && !event.includes(prefix!)) continue;
        if (!("key" in event)) {
          if (json) printJson({ type, cursor: events.cursor });
          else printMessage(type === "synced" ? "watching" : "some rooms are sent again, and deletions may be missing");
        } else if (exact && event.key !== prefix) continue;
        else if (json)
          printJson(
            event.kind === "changed"
              ? { type, key: event.key, ...asJson("state", event.state) }
              : { type, ...event, kind: undefined },
          );
        else
          printRow(
            type,
            event.key,
            ...(event.kind === "changed" ? [show(event.state)] : "reason" in event ? [event.reason] : []),
          );
      }
    } catch (error) {
      if (!stop.signal.aborted) throw error;
      printMessage(`to resume, add --cursor ${shellWord(events.cursor)}`);
    }
  });
}

async function remove(machine: string, key: string, options: CommonOptions): Promise<void> {
  const result = await withRooms(machine, key, options, ({ all, start }) =>
    all.edit({ replaceRoom: start + key, record: null, overwrites: true }, timeoutOf(options)),
  );
  const deleted = result === "done";
  if (options.json) printJson({ key, deleted });
  else print(deleted ? "deleted" : `no room "${key}"`);
}

async function exportTo(
  machine: string,
  file: string,
  options: CommonOptions & { readonly prefix: string },
): Promise<void> {
  const exported = await withRooms(machine, "", options, ({ all, start }) =>
    exportRooms(all, start + options.prefix, parsePath(file), timeoutOf(options)),
  );
  if (file === "-") printMessage(`exported ${exported} rooms`);
  else print(options.json ? JSON.stringify({ exported }) : `exported ${exported} rooms`);
}

async function importFrom(
  machine: string,
  file: string,
  options: CommonOptions & { readonly overwrite: boolean },
): Promise<void> {
  const edits = await readRooms(parsePath(file), options.overwrite);
  const result = await withRooms(machine, "", options, ({ all, start }) => {
    const other = edits.find(({ replaceRoom }) => !replaceRoom.startsWith(start));
    if (other === undefined) return importRooms(all, edits, timeoutOf(options));
    const message = `the key "${other.replaceRoom}" does not begin with "${start}", as in an export of this room. Nothing was imported`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  });
  const { imported, skipped } = result;
  print(options.json ? JSON.stringify(result) : `imported ${imported} rooms`);
  if (skipped.length === 0) return;
  process.exitCode = 1;
  printMessage(
    `${skipped.length} rooms, such as "${skipped[0]}", exist with another state and were kept. To replace them, add --overwrite`,
  );
}

function printValue(key: string, field: string, value: unknown, { json }: CommonOptions): void {
  if (json) printJson({ key, ...asJson(field, value) });
  else print(show(value));
}
