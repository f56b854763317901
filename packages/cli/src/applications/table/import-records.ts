/** Checks a whole file, and then writes its records. */
import { createHash } from "node:crypto";

import { checksNothing } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { inputError, type InputFile } from "@quorate/io";
import { decodeRecord, keyOfRecord, RECORDS, showKey } from "@quorate/kv";
import { printMessage } from "../../shared/output.ts";
import { LateProgress } from "../../shared/progress.ts";
import { addTypes, type ColumnType, type DecimalMark } from "./cells.ts";
import { badOption, lastMigrationOf, type OpenTenant } from "./open-tenant.ts";
import {
  type Format,
  formatOfContent,
  formatOfName,
  readJsonLines,
  type ReadRecord,
  surveyCsv,
} from "./read-records.ts";
import { type CheckedRecord, RecordWriter } from "./record-writer.ts";
import type { DateOrder, TimeZone } from "./timestamps.ts";

const SAMPLE_RECORDS = 200;

export interface ImportFlags {
  readonly format?: Format;
  readonly column: ReadonlyMap<string, ColumnType>;
  readonly decimal?: DecimalMark;
  readonly timeZone?: TimeZone;
  readonly dateOrder?: DateOrder;
  readonly separator?: string;
  readonly keepWhitespace: boolean;
  /** False if the records have passed none. */
  readonly migration?: string | false;
  readonly overwrite: boolean;
  readonly dryRun: boolean;
}

type Types = ReadonlyMap<string, ColumnType | null>;
type Pass = (verb: string) => AsyncGenerator<CheckedRecord>;

/** @throws QuorateError that says which lines were imported. */
export async function importRecords(
  tenant: OpenTenant,
  input: InputFile,
  flags: ImportFlags,
): Promise<{ readonly records: number; readonly writer: RecordWriter }> {
  const writer = new RecordWriter(tenant, flags.overwrite);
  const progress = new LateProgress();
  try {
    const [stored, given] = [await sampleTypes(tenant), new Map<string, ColumnType | null>()];
    const read = await openRecords(tenant.definition.key, stored, input, flags, progress);
    const pass: Pass = async function* (verb) {
      let count = 0;
      for await (const { record, line, endOffset } of read()) {
        progress.show(endOffset / input.bytes, () => `${count.toLocaleString("en")} records ${verb}`);
        count += 1;
        try {
          const checked = writer.check(record, line, flags.migration === false ? "" : flags.migration);
          addTypes(given, checked.record);
          yield checked;
        } catch (error) {
          throw error instanceof QuorateError ? inputError(input.name, line, error.message) : error;
        }
      }
    };
    const records = await checkKeys(tenant, input.name, pass);
    progress.end();
    if (flags.dryRun && checksNothing(tenant.definition.record)) reportOtherTypes(stored, given);
    if (flags.dryRun) return { records, writer };
    for await (const checked of pass("imported")) await writer.add(checked);
    await writer.flush();
    return { records, writer };
  } catch (error) {
    throw error instanceof QuorateError ? explain(error, input.name, writer) : error;
  } finally {
    progress.end();
  }
}

/** Throws if the tenant has only keys of another type, beside which these would be twins such as 1 and "1". */
export async function requireKeyType({ keyspace, limit }: OpenTenant, types: ReadonlySet<string>): Promise<void> {
  const readEnd = (descending: boolean): ReturnType<typeof keyspace.range> =>
    keyspace.range({ prefix: RECORDS }, { ...limit, limit: 1, keysOnly: true, descending });
  const ends = (await Promise.all([readEnd(false), readEnd(true)])).flatMap(({ entries }) => entries);
  const stored = ends.map(({ key }) => typeof keyOfRecord(key));
  if (stored.length > 0 && types.size > 0 && !stored.some((type) => types.has(type)))
    throw badOption(
      `the stored keys are ${stored[0]}s, such as ${showKey(ends[0]!.key)}, but those given are ${[...types].join()}s`,
    );
}

async function openRecords(
  key: string,
  stored: Types,
  input: InputFile,
  { format, column, decimal, timeZone, dateOrder, separator, keepWhitespace }: ImportFlags,
  progress: LateProgress,
): Promise<() => AsyncIterable<ReadRecord>> {
  if ((format ?? formatOfName(input.name) ?? (await formatOfContent(input))) === "jsonl") {
    if (column.size > 0 || decimal !== undefined) throw badOption("--column and --decimal are only for CSV");
    if (timeZone !== undefined || keepWhitespace) throw badOption("--time-zone and --keep-whitespace are only for CSV");
    if ((dateOrder ?? separator) !== undefined) throw badOption("--date-order and --separator are only for CSV");
    return () => readJsonLines(input);
  }
  return surveyCsv(input, {
    key,
    given: column,
    stored,
    mark: decimal,
    timeZone,
    dateOrder,
    separator,
    keepWhitespace,
    onProgress: (endOffset) => progress.show(endOffset / input.bytes, () => "finding the types of the columns"),
    onGuessed(columns) {
      progress.end();
      printMessage(`by their cells, the columns are ${columns.join(", ")}. To choose a type, add --column NAME:TYPE`);
    },
  });
}

/** Refuses a key that two lines have, and returns the number of records. It keeps only 8 bytes for each. */
async function checkKeys(tenant: OpenTenant, file: string, pass: Pass): Promise<number> {
  const hashOf = (key: string): bigint => createHash("sha256").update(key).digest().readBigUInt64BE();
  const types = new Set<string>();
  let [hashes, count] = [new BigUint64Array(1_024), 0];
  for await (const { recordKey } of pass("checked")) {
    if (count === hashes.length) {
      const full = hashes;
      (hashes = new BigUint64Array(2 * count)).set(full);
    }
    hashes[count++] = hashOf(recordKey);
    types.add(typeof keyOfRecord(recordKey));
  }
  const sorted = hashes.subarray(0, count).sort();
  const repeated = new Set<bigint>();
  for (let at = 1; at < count && repeated.size < 1_000; at++)
    if (sorted[at] === sorted[at - 1]) repeated.add(sorted[at]!);
  const lines = new Map<string, number>();
  for await (const { recordKey, line } of repeated.size === 0 ? [] : pass("compared")) {
    if (lines.has(recordKey))
      throw inputError(file, line, `line ${lines.get(recordKey)} has the same key, ${showKey(recordKey)}`);
    if (repeated.has(hashOf(recordKey))) lines.set(recordKey, line);
  }
  await requireKeyType(tenant, types);
  return count;
}

function explain(error: QuorateError, file: string, { counts, pending }: RecordWriter): QuorateError {
  const written = counts.added + counts.replaced;
  const [first, last] = [pending[0]?.line, pending.at(-1)?.line];
  const isDoubtful = error.outcome !== "not-applied";
  const place = first === undefined || "line" in error.detail ? "" : `${file}, line ${first}: `;
  const before = first === undefined ? "earlier lines" : `the lines before line ${first}`;
  const cause = error.message.replace(/\.$/u, "");
  const sentences = [
    place + cause,
    ...(written > 0 ? [`From ${before}, ${counts.added} records were added and ${counts.replaced} replaced`] : []),
    ...(isDoubtful ? [`The records up to line ${last} may have been written`] : []),
    written > 0 || isDoubtful ? "No later one was. It is safe to import the file again" : "Nothing was imported",
  ];
  const outcome = isDoubtful ? "unknown" : written > 0 ? "applied" : "not-applied";
  return new QuorateError(error.code, sentences.join(". "), {
    outcome,
    detail: { ...error.detail, ...counts },
    cause: error,
  });
}

/** Returns the types of the fields of the first records. */
async function sampleTypes({ keyspace, definition, limit }: OpenTenant): Promise<Types> {
  const stored = new Map<string, ColumnType | null>();
  const { entries } = await keyspace.range({ prefix: RECORDS }, { ...limit, limit: SAMPLE_RECORDS });
  for (const record of entries.map(({ value }) => decodeRecord(value)))
    if (record?.migration === lastMigrationOf(definition)) addTypes(stored, record.row);
  return stored;
}

/** Without a schema, nothing else notices a text in place of a date, or a misspelt field. */
function reportOtherTypes(stored: Types, given: Types): void {
  if (stored.size === 0) return;
  for (const [field, type] of given) {
    const [name, old] = [JSON.stringify(field), stored.get(field)];
    if (old === undefined) printMessage(`the file has the field ${name}, which the first stored records lack`);
    else if (old !== null && old !== "json" && type !== null && type !== old)
      printMessage(`the field ${name} is stored as ${old}, but the file has ${type === "json" ? "other types" : type}`);
  }
}
