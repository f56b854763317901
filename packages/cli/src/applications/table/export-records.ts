import { withScratchFile } from "@quorate/io";
import { csvLine } from "@quorate/io/csv";
import type { Row } from "@quorate/kv";
import { LateProgress } from "../../shared/progress.ts";
import { writeLines } from "../../shared/write-lines.ts";
import { addTypes, type ColumnType, showCell, showHeader } from "./cells.ts";
import { badOption, lastMigrationOf, MIGRATION_FIELD, type OpenTenant } from "./open-tenant.ts";
import { type Format, readJsonLines } from "./read-records.ts";
import { showRecord } from "./record-json.ts";

/** Writes the records of a tenant to a new file, or to standard output for `-`. Returns their number. */
export async function exportRecords(tenant: OpenTenant, file: string, format: Format): Promise<number> {
  const { quorate, name, definition, limit } = tenant;
  const all = quorate.table(definition).at(name, limit).all();
  const migration = lastMigrationOf(definition);
  const types = new Map<string, ColumnType | null>([[definition.key, null]]);
  const progress = new LateProgress();
  let count = 0;
  async function* jsonLines(): AsyncGenerator<string> {
    // Only the bar of a terminal needs the total.
    const total = process.stderr.isTTY ? await all.count() : Infinity;
    for await (const found of all) {
      if (Object.hasOwn(found, MIGRATION_FIELD))
        throw badOption(`a record has the field ${MIGRATION_FIELD}, which exports reserve. Use: quorate kv export`);
      const record = migration === "" ? found : { ...found, [MIGRATION_FIELD]: migration };
      if (format === "csv") addTypes(types, record);
      count += 1;
      progress.show(count / total, () => `${count.toLocaleString("en")} records read`);
      yield showRecord(record);
    }
    progress.end();
  }
  /** The header needs all records, and a second scan might find others. */
  async function* csvLines(path: string): AsyncGenerator<string> {
    await writeLines(path, jsonLines());
    const columns = [...types].map(([field, type]) => [field, type ?? "text"] as const);
    const header = columns.map(([field, type]) => showHeader(field, type));
    if (header.includes(null)) throw badOption("the name of a field has a control character. Use --format jsonl");
    // Without the byte order mark, Excel would not read UTF-8.
    yield (file === "-" ? "" : "\uFEFF") + csvLine(header as string[]);
    const cellsOf = (record: Row): string[] =>
      columns.map(([field, type]) => (Object.hasOwn(record, field) ? showCell(record[field], type) : ""));
    let written = 0;
    for await (const { record } of readJsonLines({ path, name: path, bytes: 0, encoding: "utf-8" })) {
      progress.show(++written / count, () => `${written.toLocaleString("en")} records written`);
      yield csvLine(cellsOf(record));
    }
  }
  try {
    await (format === "csv"
      ? withScratchFile((path) => writeLines(file, csvLines(path)))
      : writeLines(file, jsonLines()));
  } finally {
    progress.end();
  }
  return count;
}
