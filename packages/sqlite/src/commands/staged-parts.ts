/**
 * Keeps the parts of one upload in the file, until its last entry runs them.
 *
 * They are rows of `quorate_position`: row 0 is the position, row 1 describes the upload, and the parts follow. A table of
 * their own would change the schema that the transaction has read, and an existing log might use its name.
 *
 * Invariants:
 * - The staged parts have no gap, and at most `BODY_BYTES_MAX` bytes.
 * - They change only in the transaction that saves a position. Nothing is cached, because that may roll back.
 */
import { type Connection, Refusal, type Statement } from "../driver.ts";
import { BODY_BYTES_MAX, type LargeCall, type PartCommand, type Upload } from "./parts.ts";
import { readRecords } from "./records.ts";

const HEADER_ROW = 1;
const FIRST_PART_ROW = 2;
const KEEP_MS = 3_600_000;
const LOST =
  "a large transaction has lost some of its parts, through another one, a seed, a skip, or a writer whose clock is an hour ahead. Nothing of it is committed. Run it again";

/** This is a stored format, as JSON. */
interface Header extends Upload {
  readonly byteLength: number;
  readonly dateMs: number;
}

export class StagedParts {
  readonly #get: Statement;
  readonly #put: Statement;
  readonly #clear: Statement;

  constructor(db: Connection) {
    this.#get = db.prepare("SELECT position AS value FROM main.quorate_position WHERE rowid = ?");
    this.#put = db.prepare("REPLACE INTO main.quorate_position (rowid, position) VALUES (?, ifnull(?, x''))");
    this.#clear = db.prepare("DELETE FROM main.quorate_position WHERE rowid > 0");
  }

  add({ upload: id, part, dateMs, bytes }: PartCommand): void {
    if (part === 0) this.#clear.all();
    const byteLength = bytes.length + (part === 0 ? 0 : this.#require({ id, count: part }).byteLength);
    if (byteLength > BODY_BYTES_MAX) throw new Refusal(`the parts of a command may have ${BODY_BYTES_MAX} bytes`);
    this.#put.all(HEADER_ROW, JSON.stringify({ id, count: part + 1, byteLength, dateMs } satisfies Header));
    this.#put.all(FIRST_PART_ROW + part, bytes);
  }

  /** Throws at once if a part is missing. */
  recordsOf(upload: Upload): Iterable<unknown> {
    return readRecords(this.#chunks(this.#require(upload).count));
  }

  /** Deletes the parts if they belong to `command`, or have expired at its date. The command may be malformed. */
  cleanUpAfter(command: unknown): void {
    const header = this.#header;
    if (header === null) return;
    const { parts, dateMs } = (command ?? {}) as Partial<LargeCall>;
    const hasExpired = typeof dateMs === "number" && dateMs > header.dateMs + KEEP_MS;
    if (hasExpired || parts?.id === header.id) this.#clear.all();
  }

  get #header(): Header | null {
    const row = this.#get.get<{ value: string }>(HEADER_ROW);
    return row === undefined ? null : (JSON.parse(row.value) as Header);
  }

  #require({ id, count }: Upload): Header {
    const header = this.#header;
    if (header?.id !== id || header.count !== count) throw new Refusal(LOST);
    return header;
  }

  *#chunks(count: number): Generator<Uint8Array> {
    for (let part = 0; part < count; part++) {
      const row = this.#get.get<{ value: Uint8Array }>(FIRST_PART_ROW + part);
      if (row === undefined) throw new Error("the file has lost a staged part. Move it aside, and start again");
      yield row.value;
    }
  }
}
