import { recordImage, recordRestore } from "../contract/record-image.ts";
import { noRows } from "../rows/row-bytes.ts";
import type { RowCapture } from "../rows/row-machine.ts";
import type { FrozenTable, Row } from "../rows/stored-rows.ts";
import type { Image } from "../contract/state-machine.ts";
import { outlineRecords } from "./composite-image.ts";
import { RowRecordReader } from "./row-records.ts";

const CHUNK_BYTES = 64 << 10;

/** Takes the rows out of the image of a log, without knowing its machines. An image without rows gives no tables. */
export function splitImage(whole: Image): Pick<RowCapture, "image" | "tables"> {
  const records: Uint8Array[] = [];
  const restore = recordRestore(
    (record) => void records.push(record),
    () => undefined,
  );
  for (let chunk = whole.next(CHUNK_BYTES); chunk !== null; chunk = whole.next(CHUNK_BYTES)) restore.push(chunk);
  whole.release();
  restore.end();
  const tables: FrozenTable[] = [];
  const reader = new RowRecordReader((name) => {
    const rows: Row[] = [];
    tables.push({ name, unchanged: noRows(), changedBytes: 0, changes: () => rows, release: () => undefined });
    return (key, value) => void rows.push([key, value]);
  });
  for (const record of records.splice(outlineRecords(records).rowsFrom)) reader.read(record);
  return { image: recordImage(records.values()), tables };
}
