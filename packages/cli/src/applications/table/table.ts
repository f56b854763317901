import { once } from "node:events";

import { type Command, InvalidArgumentError, Option } from "commander";

import { QuorateError } from "@quorate/base";
import { readInput, withInputFile } from "@quorate/io";
import { keyOfRecord, recordKeyOf } from "@quorate/kv";
import { checkStoredTenant, type Quorate, readStoredTenant, TABLE_KEYSPACES } from "@quorate/sdk";
import { tenantsOf } from "../../coordinate/kv/kv-store.ts";
import { readManifest } from "../named-rooms.ts";
import { type CommonOptions, parsePath, timeoutOf, wholeNumber, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../../shared/output.ts";
import { COLUMN_TYPES, type ColumnType, type DecimalMark, parseHeader } from "./cells.ts";
import { exportRecords } from "./export-records.ts";
import { findRecords } from "./find-records.ts";
import { type ImportFlags, importRecords, requireKeyType } from "./import-records.ts";
import {
  badOption,
  keyspaceOf,
  lastMigrationOf,
  type OpenTenant,
  type TenantOptions,
  withTenant,
} from "./open-tenant.ts";
import { type Format, formatOfName } from "./read-records.ts";
import { parseRecord, showRecord } from "./record-json.ts";
import { RecordWriter } from "./record-writer.ts";
import { type TimeZone, timeZoneOf } from "./timestamps.ts";
import { showIndexes, showMigrations, statusOf } from "./tenant-status.ts";

const PARALLEL_READS = 32;
const JSON_HELP = `
Values that JSON lacks: {"$date":"2030-01-20T08:30:00Z"}, {"$bigint":"12"}, {"$bytes":"BASE64"}, {"$set":[1,2]},
{"$map":[["a",1]]}, {"$number":"NaN"}.`;
const KEY_HELP = `
The key 2 is the number if a record has it, and otherwise the text. '"2"' is always the text.`;
const FIND_HELP = `
For example: '{"status":"open","cents":{"gte":100,"lt":500},"due":null}'. Null finds records that lack the field.`;
const IMPORT_HELP = `
It checks the whole file before it writes. Without --overwrite, it keeps records that exist, and exits with 1 if one
differs from the file. It deletes none, and can be repeated after an error.`;

/** Adds the commands of `quorate table`. */
export function addTable(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("table");
  const add = (usage: string, description: string): Command =>
    withCommon(group.command(usage).description(description));
  const addForTenant = (name: string, rest: string, description: string, help: string): Command =>
    add(`${name} <table> <tenant> ${rest}`, description)
      .option("--app <file>", "use the table's key, schema, indexes and migrations in this application", parsePath)
      .option("--key-field <field>", "the field that is the key, if neither the tenant nor a deploy says it")
      .addHelpText("after", help);
  const formatOption = (fallback: string): Option =>
    new Option("--format <format>", `if the name of the file does not say it; ${fallback}`).choices(["jsonl", "csv"]);
  add("list [table]", "list the tables, or the tenants of one").action(list);
  add("status [table] [tenant]", "show which migration each tenant has reached, and which indexes are built").action(
    status,
  );
  addForTenant("get", "<key>", "print a record as JSON", KEY_HELP).action(get);
  addForTenant("find", "[json]", "print all records, or those with these values", FIND_HELP)
    .option("--limit <count>", "print at most this many records", wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .action(find);
  addForTenant(
    "put",
    "<json>",
    "add a record, or replace all its fields; - reads it from standard input",
    JSON_HELP,
  ).action(put);
  addForTenant("delete", "<key>", "delete a record", KEY_HELP).action(remove);
  addForTenant("export", "<file>", "write the records to a new file of JSON Lines or CSV; - is standard output", "")
    .addOption(formatOption("standard output gets jsonl"))
    .action(exportTo);
  addForTenant("import", "<file>", "add the records of a file of JSON Lines or CSV; - is standard input", IMPORT_HELP)
    .option("--overwrite", "replace records that exist, with all their fields", false)
    .option("--dry-run", "only check the file", false)
    .addOption(formatOption("by default, its first line does"))
    .addOption(
      new Option("--column <name:type>", `the type of a column of CSV: ${COLUMN_TYPES.join(", ")}; may be repeated`)
        .argParser(addColumn)
        .default(new Map(), "none"),
    )
    .option("--migration <name>", "the last migration that the records have passed, if the file does not say it")
    .option("--no-migration", "the records are older than all migrations")
    .option("--decimal <mark>", "point or comma, if the numbers of CSV do not show it", parseMark)
    .option(
      "--time-zone <zone>",
      "UTC, +01:00 or a name such as Europe/Berlin, for times in CSV that have none",
      parseZone,
    )
    .addOption(
      new Option("--date-order <order>", "whether 01/03/2024 in CSV begins with the day or the month").choices([
        "dmy",
        "mdy",
      ]),
    )
    .option(
      "--separator <character>",
      "between the cells of CSV, if its first line misleads; tab is a tab",
      parseSeparator,
    )
    .option("--keep-whitespace", "keep the spaces around unquoted text in CSV, and CRLF within cells", false)
    .option(
      "--encoding <name>",
      "such as windows-1252, for a file that is not UTF-8 and has no byte order mark",
      parseEncoding,
    )
    .action(importFrom);
  add("repair [table] [tenant]", "make the indexes agree with the records, which it never changes").action(repair);
}

async function list(table: string | undefined, options: CommonOptions): Promise<void> {
  const names = await withCluster(options, (quorate) =>
    table === undefined ? listTables(quorate, options) : listTenants(quorate, table, options),
  );
  if (options.json) printJson(table === undefined ? { tables: names } : { table, tenants: names });
  else for (const name of names) print(name);
}

/** Includes deployed tables that have no records. */
async function listTables(quorate: Quorate, options: CommonOptions): Promise<readonly string[]> {
  const keyspaces = (await quorate.keyspaces(timeoutOf(options))).filter((name) => name.startsWith(TABLE_KEYSPACES));
  const deployed = (await readManifest(quorate, timeoutOf(options))).tables.map(({ name }) => name);
  return [...new Set([...keyspaces.map((name) => name.slice(TABLE_KEYSPACES.length)), ...deployed])].sort();
}

async function listTenants(quorate: Quorate, table: string, options: CommonOptions): Promise<readonly string[]> {
  const tenants = await tenantsOf(quorate, keyspaceOf(table), options);
  if (tenants.length > 0 || (await listTables(quorate, options)).includes(table)) return tenants;
  throw badOption(`no table "${table}" is deployed or has records. See: quorate table list`);
}

async function selectTenants(
  quorate: Quorate,
  table: string,
  tenant: string | undefined,
  options: CommonOptions,
): Promise<readonly string[]> {
  const tenants = await listTenants(quorate, table, options);
  if (tenant === undefined) return tenants;
  if (tenants.includes(tenant)) return [tenant];
  throw badOption(`table "${table}" has no tenant ${JSON.stringify(tenant)}. See: quorate table list ${table}`);
}

function status(table: string | undefined, tenant: string | undefined, options: CommonOptions): Promise<void> {
  return withCluster(options, async (quorate) => {
    const manifest = await readManifest(quorate, timeoutOf(options));
    const rows = [];
    for (const each of table === undefined ? await listTables(quorate, options) : [table]) {
      const deployed = manifest.tables.find(({ name }) => name === each);
      const tenants = await selectTenants(quorate, each, tenant, options);
      for (let from = 0; from < tenants.length; from += PARALLEL_READS) {
        const reads = tenants.slice(from, from + PARALLEL_READS).map(async (name) => {
          const stored = await readStoredTenant(quorate, each, name, timeoutOf(options)).catch(reportDamage);
          return stored === null ? [] : [{ table: each, tenant: name, ...statusOf(stored, deployed) }];
        });
        rows.push(...(await Promise.all(reads)).flat());
      }
    }
    if (options.json) return printJson(rows);
    const cells = rows.map((row) => [row.table, row.tenant, showMigrations(row), showIndexes(row)]);
    printTable(["table", "tenant", "migration", "indexes"], cells);
  });
}

/** One damaged tenant must not hide the others. */
function reportDamage(error: unknown): null {
  if (!(error instanceof QuorateError) || error.reason !== "bad-record") throw error;
  printMessage(error.message);
  process.exitCode = 1;
  return null;
}

function get(table: string, name: string, text: string, options: TenantOptions): Promise<void> {
  return withTenant(table, name, false, options, async (tenant) => {
    const key = await findKey(tenant, text);
    const record = key === null ? null : await tenant.quorate.table(tenant.definition).at(name, tenant.limit).get(key);
    if (record !== null) return print(showRecord(record));
    process.exitCode = 1;
    if (options.json) printJson(null);
    else printMessage(`no record has the key ${text}`);
  });
}

async function find(
  table: string,
  name: string,
  text: string | undefined,
  options: TenantOptions & { readonly limit?: number },
): Promise<void> {
  const where = parseRecord({ file: "the condition", text: text ?? "{}" });
  await withTenant(table, name, false, options, async (tenant) => {
    let count = 0;
    for await (const record of findRecords(tenant, where)) {
      print(showRecord(record));
      if (++count === options.limit) return;
      if (process.stdout.writableNeedDrain) await once(process.stdout, "drain");
    }
    if (count === 0) printMessage("no record matches");
  });
}

async function put(table: string, name: string, text: string, options: TenantOptions): Promise<void> {
  const json = text === "-" ? await readInput("-") : text;
  const record = parseRecord({ file: "the record", text: json });
  await withTenant(table, name, true, options, async (tenant) => {
    const writer = new RecordWriter(tenant, true);
    const checked = writer.check(record, 1, lastMigrationOf(tenant.definition));
    const key = keyOfRecord(checked.recordKey);
    await requireKeyType(tenant, new Set([typeof key]));
    await writer.add(checked);
    await writer.flush();
    const [outcome] = Object.entries(writer.counts).find(([, count]) => count > 0)!;
    print(options.json ? JSON.stringify({ key, outcome }) : outcome);
  });
}

function remove(table: string, name: string, text: string, options: TenantOptions): Promise<void> {
  return withTenant(table, name, false, options, async (tenant) => {
    const key = await findKey(tenant, text);
    if (key !== null) await tenant.quorate.table(tenant.definition).at(name, tenant.limit).delete(key);
    if (options.json) printJson({ key: key ?? text, deleted: key !== null });
    else print(key === null ? `no record has the key ${text}` : "deleted");
  });
}

/** Returns the stored key that an argument means; null if there is none. */
async function findKey({ keyspace, definition, limit }: OpenTenant, text: string): Promise<string | number | null> {
  const number = text !== "NaN" && String(Number(text)) === text ? [Number(text)] : [];
  const unquoted = /^".*"$/su.test(text) ? [text.slice(1, -1)] : [];
  for (const key of [...number, ...unquoted, text])
    if ((await keyspace.get(recordKeyOf(definition.key, key), limit)) !== null) return key;
  return null;
}

async function exportTo(
  table: string,
  name: string,
  file: string,
  options: TenantOptions & { readonly format?: Format },
): Promise<void> {
  const format = options.format ?? (file === "-" ? "jsonl" : formatOfName(file));
  if (format === undefined) throw badOption(`${file} does not end with .jsonl or .csv. Rename it, or add --format`);
  const exported = await withTenant(table, name, false, options, (tenant) =>
    exportRecords(tenant, parsePath(file), format),
  );
  if (file === "-") printMessage(`exported ${exported} records`);
  else print(options.json ? JSON.stringify({ exported }) : `exported ${exported} records`);
}

async function importFrom(
  table: string,
  name: string,
  file: string,
  options: TenantOptions & ImportFlags & { readonly encoding?: string },
): Promise<void> {
  const { records, writer } = await withInputFile(parsePath(file), options.encoding ?? "utf-8", (input) =>
    withTenant(table, name, true, options, (tenant) => importRecords(tenant, input, options)),
  );
  const { counts, keptKey } = writer;
  const done = Object.entries(counts).flatMap(([outcome, count]) => (count > 0 ? `${count} ${outcome}` : []));
  if (options.json) printJson({ records, ...counts });
  else if (options.dryRun) print(`${records} records are valid; nothing was imported (--dry-run)`);
  else print(`${records} records: ${done.join(", ") || "nothing to import"}`);
  if (counts.kept === 0) return;
  process.exitCode = 1;
  printMessage(
    `${counts.kept} records, such as the key ${keptKey}, exist with other values and were kept. To replace them, add --overwrite`,
  );
}

function repair(table: string | undefined, tenant: string | undefined, options: CommonOptions): Promise<void> {
  return withCluster(options, async (quorate) => {
    const counts = { tenants: 0, differences: 0, left: 0 };
    for (const each of table === undefined ? await listTables(quorate, options) : [table]) {
      for (const name of await selectTenants(quorate, each, tenant, options)) {
        const before = counts.differences;
        for await (const text of checkStoredTenant(quorate, each, name, true, timeoutOf(options))) {
          counts.differences += 1;
          printMessage(text);
        }
        if (counts.differences > before)
          for await (const _ of checkStoredTenant(quorate, each, name, false, timeoutOf(options))) counts.left += 1;
        counts.tenants += 1;
      }
    }
    if (counts.left > 0) process.exitCode = 1;
    if (options.json) printJson(counts);
    else print(`${counts.tenants} tenants checked: ${counts.differences} differences, ${counts.left} left`);
  });
}

function addColumn(text: string, earlier: ReadonlyMap<string, ColumnType>): ReadonlyMap<string, ColumnType> {
  const [field, type] = parseHeader(text);
  if (type === null) throw new InvalidArgumentError(`not a name with a type, such as zip:text`);
  return new Map([...earlier, [field, type]]);
}

function parseMark(text: string): DecimalMark {
  if (["point", "comma", ".", ","].includes(text)) return text === "point" || text === "." ? "." : ",";
  throw new InvalidArgumentError("it must be point or comma");
}

function parseZone(text: string): TimeZone {
  const zone = timeZoneOf(text);
  if (zone !== null) return zone;
  throw new InvalidArgumentError("not UTC, an offset such as +01:00, or a zone such as Europe/Berlin");
}

function parseSeparator(text: string): string {
  if (text === "tab") return "\t";
  if (/^[^"\r\n]$/u.test(text)) return text;
  throw new InvalidArgumentError("it must be tab, or one character other than a quote");
}

function parseEncoding(text: string): string {
  try {
    return new TextDecoder(text).encoding;
  } catch {
    throw new InvalidArgumentError("not an encoding such as windows-1252 or shift_jis");
  }
}
