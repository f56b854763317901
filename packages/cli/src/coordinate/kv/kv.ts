import { type Command, Option } from "commander";

import { QuorateError } from "@quorate/base";
import type { ExpectedState } from "@quorate/kv";

import { exportKeys } from "./kv-export.ts";
import {
  reportTenants,
  revisionField,
  revisionWords,
  type StoreOptions,
  tenantsOf,
  withStore,
  withStoreOptions,
} from "./kv-store.ts";
import { jsonValue, lineOf, printValue, valueFrom } from "./kv-value.ts";
import { watchKeys } from "./kv-watch.ts";
import { durationWithUnitBelow, timeoutOf, wholeNumber } from "../../shared/options.ts";
import { print, printJson, printMessage, printRow } from "../../shared/output.ts";

type WithCommon = (command: Command) => Command;

interface PutOptions extends StoreOptions {
  readonly ttl?: number;
}

interface GetOptions extends StoreOptions {
  readonly at?: number;
  readonly rev?: number;
  readonly raw: boolean;
}

interface RangeOptions extends StoreOptions {
  readonly limit: number;
  readonly rev?: number;
}

interface CasOptions extends PutOptions {
  readonly was?: string;
  readonly wasAbsent?: boolean;
  readonly wasRev?: number;
}

interface ExportOptions extends StoreOptions {
  readonly allTenants?: boolean;
  readonly allowMixedRevisions?: boolean;
}

interface WatchOptions extends StoreOptions {
  readonly rev?: number;
  readonly cursor?: string;
  readonly exact: boolean;
  readonly all: boolean;
}

interface DeleteOptions extends StoreOptions {
  readonly prefix: boolean;
  readonly all: boolean;
}

const TRANSACTION_HELP = `
The file has one JSON object. If all conditions in "when" are true, the operations in "do" run. If not, those in "otherwise" run.
  {"when": [{"key": "a", "value": "1"}, {"key": "b", "absent": true}, {"key": "c", "modRevision": 7},
            {"lock": "job", "token": 12}],
   "do": [{"put": "a", "value": "2", "ttlMs": 60000}, {"delete": "b"}, {"increment": "n", "by": 2}],
   "otherwise": [{"get": "a"}]}
The whole transaction is one atomic step. The exit code is 1 if a condition was false.`;

const IMPORT_HELP = `
Each line is one JSON object of at most 8 MiB, with "value" or "base64", and optionally "ttlMs" or "ttl":
  {"key": "session/7", "value": "ann", "ttl": "30m"}
With --keyspace, a line may name its "tenant", as in the files of export --all-tenants.
An export has the time that each key had left, which starts again at the import. Ephemeral keys are skipped.
Without --overwrite, it keeps keys that exist, even from an earlier line, and exits with 1 if one differs from its line.
A file is checked before the first write. A pipe is imported as it arrives, up to the first bad line.`;

const parseRevision = wholeNumber(1, Number.MAX_SAFE_INTEGER);

/** Adds the commands of `quorate kv`. */
export function addKv(program: Command, withCommon: WithCommon): void {
  const group = program.command("kv");
  const withAll: WithCommon = (command) => withStoreOptions(withCommon(command));
  addReads(group, withAll);
  addWrites(group, withAll);
  addTransfers(group, withAll);
}

function addReads(group: Command, withCommon: WithCommon): void {
  withCommon(group.command("get").description("read a key").argument("<key>"))
    .option("--rev <revision>", "read the value that the key had at this revision", parseRevision)
    .option("--at <node>", "read the copy of this node, which may be old", wholeNumber(1, 1023))
    .option("--raw", "write the exact bytes of the value to a pipe or file, without a line feed", false)
    .action(get);

  withCommon(group.command("range").description("list keys with a prefix"))
    .argument("[prefix]", "only keys that start with this text (default: all keys)", "")
    .option("--limit <count>", "list at most this many keys", wholeNumber(1, 10_000), 100)
    .option("--rev <revision>", "list the keys as they were at this revision", parseRevision)
    .action(range);

  withCommon(group.command("watch").description("follow changes of keys with a prefix"))
    .argument("[prefix]", "only keys that start with this text (default: all keys)", "")
    .argument("[command...]", "command to run for each change; see below")
    .option("--exact", "watch only this key, not all keys that start with it", false)
    .addOption(
      new Option("--all", "in place of the prefix, before a command: watch all keys").default(false).conflicts("exact"),
    )
    .option("--rev <revision>", "start at this revision (default: now)", parseRevision)
    .option("--cursor <cursor>", "in a keyspace: resume after the cursor that an earlier watch has printed")
    .addHelpText(
      "after",
      `
Prints one line for each change. With --json, each line is a JSON object. You can also run a command for each change:
  quorate kv watch config/ -- ./reload.sh
The command gets the new value on standard input. The environment variable QUORATE_TYPE is put or delete, and
QUORATE_KEY and QUORATE_REVISION name the key and the revision. If the command fails, the watch ends.
No variable can hold a zero byte: QUORATE_KEY has \\u0000 instead, and QUORATE_KEY_JSON has each key exactly, as JSON.`,
    )
    .action(watch);
}

function addWrites(group: Command, withCommon: WithCommon): void {
  const ttlOption = [
    "--ttl <duration>",
    "delete the key after this time, such as 30s or 1h30m",
    durationWithUnitBelow(Infinity),
  ] as const;

  withCommon(group.command("put").description("write a key").argument("<key>"))
    .argument("<value>", "the value; - reads it from standard input")
    .option(...ttlOption)
    .action(async (key: string, value: string, options: PutOptions) => {
      const bytes = await valueFrom(value);
      const written = await withStore(options, (kv) => kv.put(key, bytes, writeOptions(options)));
      if (options.json) printJson({ key, revision: written.revision });
      else print(`revision ${written.revision}`);
    });

  withCommon(group.command("del").description("delete a key").argument("[key]"))
    .option("--prefix", "delete all keys that start with this text", false)
    .addOption(new Option("--all", "in place of the key: delete all keys").default(false).conflicts("prefix"))
    .action(del);

  withCommon(group.command("cas").description("write a key only if it has the expected value").argument("<key>"))
    .argument("<value>", "the value; - reads it from standard input")
    .option("--was <value>", "expected value")
    .addOption(new Option("--was-absent", "the key must not exist").conflicts("was"))
    .addOption(
      new Option("--was-rev <revision>", "expected revision of the last change")
        .argParser(parseRevision)
        .conflicts(["was", "wasAbsent"]),
    )
    .option(...ttlOption)
    .action(compareAndSet);

  withCommon(group.command("txn").description("run a transaction from a file"))
    .argument("<file>", "JSON file; - reads standard input")
    .addHelpText("after", TRANSACTION_HELP)
    .action(transact);
}

function addTransfers(group: Command, withCommon: WithCommon): void {
  withCommon(group.command("export").description("write keys to a file, one JSON object per line"))
    .argument("<file>", "new file; - writes to standard output")
    .argument("[prefix]", "only keys that start with this text (default: all keys)", "")
    .addOption(
      new Option("--all-tenants", "with --keyspace: also export the keys of all its tenants").conflicts("tenant"),
    )
    .option("--allow-mixed-revisions", "keep no snapshot: if the history drops the revision, go on at the present one")
    .action(exportToFile);

  withCommon(group.command("import").description("write all keys of an exported file"))
    .argument("<file>", "exported file; - reads standard input")
    .option("--overwrite", "replace keys that exist", false)
    .addHelpText("after", IMPORT_HELP)
    .action(importFromFile);
}

async function importFromFile(file: string, options: StoreOptions & { readonly overwrite: boolean }): Promise<void> {
  const { importKeys } = await import("./kv-import.ts");
  const { keys, skipped, kept, keptKey } = await importKeys(file, options);
  if (skipped > 0) printMessage(`skipped ${skipped} ephemeral keys, which only their own clients can write again`);
  if (options.json) printJson({ file, keys, ...(skipped > 0 ? { skipped } : {}), ...(kept > 0 ? { kept } : {}) });
  else print(`imported ${keys} keys`);
  if (kept === 0) return;
  process.exitCode = 1;
  printMessage(
    `${kept} keys, such as ${JSON.stringify(keptKey)}, exist with another value or lifetime and were kept. To replace them, add --overwrite`,
  );
}

async function exportToFile(file: string, prefix: string, options: ExportOptions): Promise<void> {
  const { keyspace, allTenants = false, allowMixedRevisions = false } = options;
  const { keys, tenantsLeftOut } = await withStore(options, async (store, quorate) => {
    const tenants = allTenants
      ? { ...quorate.tenants(keyspace!), names: await tenantsOf(quorate, keyspace!, options) }
      : undefined;
    const { timeoutMs } = timeoutOf(options);
    return {
      keys: await exportKeys(store, quorate.client, keysUnder(prefix), file, timeoutMs, {
        tenants,
        allowMixedRevisions,
      }),
      tenantsLeftOut: allTenants ? [] : await reportTenants(quorate, options, "To export them too, add --all-tenants"),
    };
  });
  if (file === "-") return;
  if (options.json) printJson({ file, keys, ...(tenantsLeftOut.length > 0 ? { tenantsLeftOut } : {}) });
  else print(`exported ${keys} keys to ${file}`);
}

async function get(key: string, options: GetOptions): Promise<void> {
  const readOptions = {
    ...(options.at === undefined ? {} : { at: options.at, level: "stale" as const }),
    ...(options.rev === undefined ? {} : { atRevision: options.rev }),
  };
  const readResult = await withStore(options, (kv) => kv.read(key, { ...timeoutOf(options), ...readOptions }));
  const { entry } = readResult;
  if (entry === null) process.exitCode = 1;
  if (options.json) {
    const value = entry === null ? { value: null } : jsonValue(entry);
    printJson({ key, ...value, modRevision: entry?.modRevision ?? 0, revision: readResult.revision });
  } else if (entry === null) printMessage(`no key "${key}" at revision ${readResult.revision}`);
  else printValue(entry, options.raw);
}

async function range(prefix: string, options: RangeOptions): Promise<void> {
  const { limit, rev } = options;
  const page = await withStore(options, async (kv, quorate) => {
    const read = await kv.range(keysUnder(prefix), {
      ...timeoutOf(options),
      limit,
      ...(rev === undefined ? {} : { atRevision: rev }),
    });
    if (read.entries.length === 0) await reportTenants(quorate, options, "Choose one with --tenant");
    return read;
  });
  if (options.json) {
    const entries = page.entries.map((entry) => ({
      key: entry.key,
      ...jsonValue(entry),
      modRevision: entry.modRevision,
    }));
    printJson({ ...revisionField(page), entries, more: page.next !== "" });
    return;
  }
  for (const entry of page.entries) printRow(entry.key, lineOf(entry));
  if (page.next !== "") printMessage("there are more keys; raise --limit to see them");
}

async function watch(first: string, rest: readonly string[], options: WatchOptions): Promise<void> {
  const { json, exact, all, rev = 0, cursor } = options;
  const [prefix, command] = all && first !== "" ? ["", [first, ...rest]] : [first, rest];
  const stopController = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(signal, () => stopController.abort());
  try {
    process.exitCode = await withStore(options, (kv) =>
      watchKeys(
        kv,
        exact ? { key: prefix } : keysUnder(prefix),
        { json, fromRevision: rev, cursor, command, ...timeoutOf(options) },
        stopController.signal,
      ),
    );
  } catch (error) {
    if (!stopController.signal.aborted) throw error;
  }
}

async function del(given: string | undefined, options: DeleteOptions): Promise<void> {
  const { json, prefix, all } = options;
  if (all === (given !== undefined))
    throw new QuorateError("BAD_OPTION", "give either a key, or --all to delete all keys", { outcome: "not-applied" });
  const key = given ?? "";
  if (!prefix && !all) {
    const { deleted, revision: rev } = await withStore(options, (kv) => kv.delete(key, timeoutOf(options)));
    if (json) printJson({ key, deleted, revision: rev });
    else print(deleted ? `deleted, revision ${rev}` : `no key "${key}"`);
    return;
  }
  const { deleted, last } = await withStore(options, async (kv) => {
    for (let count = 0; ;) {
      const part = await kv.deleteRange(keysUnder(key), { ...timeoutOf(options), limit: 10_000 });
      count += part.count;
      if (!part.more) return { deleted: count, last: part };
    }
  });
  if (json) printJson({ prefix: key, deleted, ...revisionField(last) });
  else print(`${deleted} keys deleted${revisionWords(last)}`);
}

async function compareAndSet(key: string, value: string, options: CasOptions): Promise<void> {
  const bytes = await valueFrom(value);
  const expected = parseExpectedState(options);
  const {
    swapped,
    found,
    revision: rev,
  } = await withStore(options, (kv) => kv.compareAndSet(key, expected, bytes, writeOptions(options)));
  if (!swapped) process.exitCode = 1;
  if (options.json) printJson({ key, swapped, found: found === null ? null : jsonValue(found), revision: rev });
  else if (swapped) print(`revision ${rev}`);
  else printMessage(`not written: ${found === null ? "the key does not exist" : `the value is ${lineOf(found)}`}`);
}

function parseExpectedState({ was, wasAbsent, wasRev }: CasOptions): ExpectedState {
  if (was !== undefined) return was;
  if (wasRev !== undefined) return { modRevision: wasRev };
  if (wasAbsent === true) return null;
  throw new QuorateError("BAD_OPTION", "an expected state is missing: give --was, --was-absent or --was-rev", {
    outcome: "not-applied",
  });
}

async function transact(file: string, options: StoreOptions): Promise<void> {
  const { readTransaction, resultToJson } = await import("./kv-transaction.ts");
  const { when, operations, otherwise } = await readTransaction(file);
  const result = await withStore(options, async (kv) =>
    kv
      .transaction()
      .when(...when)
      .do(...operations)
      .otherwise(...otherwise)
      .commit(timeoutOf(options)),
  );
  if (!result.succeeded) process.exitCode = 1;
  const { succeeded } = result;
  const results = result.results.map(resultToJson);
  if (options.json) return printJson({ succeeded, ...revisionField(result), results });
  print(`${succeeded ? "done" : "the conditions do not hold"}${revisionWords(result)}`);
  for (const one of results) printJson(one);
}

function writeOptions(options: PutOptions): { readonly timeoutMs: number; readonly ttlMs?: number } {
  return { ...timeoutOf(options), ...(options.ttl === undefined ? {} : { ttlMs: options.ttl }) };
}

function keysUnder(prefix: string): { readonly from: string } | { readonly prefix: string } {
  return prefix === "" ? { from: "" } : { prefix };
}
