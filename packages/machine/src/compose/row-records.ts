/**
 * From log version 5 on, the image of a keyed group ends with the rows of its tables. Each table has these records: its
 * name, the key and the value of each row in ascending order, and an empty record.
 */
import { corruptImage } from "../contract/record-image.ts";
import { decodeRowKey, encodeRowKey } from "../rows/row-bytes.ts";
import type { Row } from "../rows/stored-rows.ts";

export const END_OF_TABLE: Uint8Array = new Uint8Array(0);

/** Yields views, each of which is valid until the next. */
export function* encodeRowRecords(name: string, rows: Iterable<Row>): Generator<Uint8Array, void> {
  yield encodeRowKey(name);
  for (const [key, value] of rows) {
    // An image may be read over several turns, and other code reuses the buffer of `value` meanwhile.
    const copy = value.slice();
    yield encodeRowKey(key);
    yield copy;
  }
  yield END_OF_TABLE;
}

/** Reads such records. */
export class RowRecordReader {
  tableCount = 0;
  readonly #beginTable: (name: string) => (key: string, value: Uint8Array) => void;
  #addRow: ((key: string, value: Uint8Array) => void) | null = null;
  #key: string | null = null;
  #lastKey = "";

  /** @param beginTable - returns the function that takes the rows of a table. */
  constructor(beginTable: (name: string) => (key: string, value: Uint8Array) => void) {
    this.#beginTable = beginTable;
  }

  get isWithinTable(): boolean {
    return this.#addRow !== null;
  }

  read(record: Uint8Array): void {
    if (this.#addRow === null) {
      this.#addRow = this.#beginTable(decodeRowKey(record));
      this.#lastKey = "";
    } else if (this.#key !== null) {
      if (this.#key <= this.#lastKey) throw corruptImage("its rows are out of order");
      this.#addRow(this.#key, record);
      this.#lastKey = this.#key;
      this.#key = null;
    } else if (record.length > 0) this.#key = decodeRowKey(record);
    else {
      this.#addRow = null;
      this.tableCount++;
    }
  }
}
