import { isDeepStrictEqual } from "node:util";

import { QuorateError } from "@quorate/base";
import { shellWord } from "@quorate/io";
import { decodeRecord, KV_LIMITS, type Row, showKey } from "@quorate/kv";
import { standInsFor, type UntypedTable } from "@quorate/sdk";
import { repeatLateWrite } from "../../shared/repeat-late-write.ts";
import { badOption, lastMigrationOf, MIGRATION_FIELD, type OpenTenant } from "./open-tenant.ts";

export interface CheckedRecord {
  readonly record: Row;
  readonly recordKey: string;
  readonly bytes: Uint8Array;
  readonly line: number;
}

/** `kept` are stored records that differ from the given ones. */
export type Outcome = "added" | "replaced" | "unchanged" | "kept";

const BATCH_RECORDS = 100;
const BATCH_BYTES = 256 << 10;

/** Writes records in transactions, one after another, so that a failure leaves exactly the lines before it. */
export class RecordWriter {
  readonly counts: Record<Outcome, number> = { added: 0, replaced: 0, unchanged: 0, kept: 0 };
  /** The key of a record that was kept, in words. */
  keptKey = "";
  /** The records that are not written yet. After a failure, the first of them. */
  pending: readonly CheckedRecord[] = [];
  readonly #tenant: OpenTenant;
  readonly #overwrites: boolean;
  /** The first record chooses it. */
  #definition: UntypedTable | null = null;
  #batchRecords = BATCH_RECORDS;

  constructor(tenant: OpenTenant, overwrites: boolean) {
    this.#tenant = tenant;
    this.#overwrites = overwrites;
  }

  /**
   * Throws for all faults that do not depend on other records.
   *
   * @param usual - the last migration that the record has passed, unless it names one.
   */
  check({ [MIGRATION_FIELD]: named, ...record }: Row, line: number, usual: string | undefined): CheckedRecord {
    const { definition, stored } = this.#tenant;
    const passed = named ?? usual ?? "";
    if (typeof passed !== "string" || !/^[ -~]{0,100}$/u.test(passed))
      throw badOption(`${MIGRATION_FIELD} must be the name of a migration`);
    const last = lastMigrationOf(definition);
    if ((named ?? usual) === undefined && last !== "")
      throw badOption(
        `the record does not say whether it has passed the migration "${last}". If it has today's form, add --migration ${shellWord(last)}. If it is older than all migrations, add --no-migration`,
      );
    const needed = lastMigrationOf((this.#definition ??= this.#chooseDefinition(passed)));
    if (passed !== needed)
      throw badOption(
        `the record has passed ${nameMigration(passed)}, but the tenant needs ${nameMigration(needed)}. To convert older records, import them into a new tenant, and export that with --app`,
      );
    if (!Object.hasOwn(record, definition.key))
      throw badOption(`the record lacks its key, ${JSON.stringify(definition.key)}`);
    const { recordKey, bytes } = stored.check(this.#definition, record);
    if (bytes.length > KV_LIMITS.valueBytesMax) throw badOption("the record is larger than 1 MiB");
    return { record, recordKey, bytes, line };
  }

  async add(checked: CheckedRecord): Promise<void> {
    this.pending = [...this.pending, checked];
    const bytes = this.pending.reduce((sum, each) => sum + each.bytes.length, 0);
    if (this.pending.length >= this.#batchRecords || bytes >= BATCH_BYTES) await this.flush();
  }

  /** Halves a batch that is too large, or is refused, until the record that causes it is the first. */
  async flush(): Promise<void> {
    for (let size = this.pending.length; this.pending.length > 0;) {
      const batch = this.pending.slice(0, size);
      try {
        await this.#write(batch);
        this.pending = this.pending.slice(size);
      } catch (error) {
        if (!(error instanceof QuorateError) || batch.length === 1 || error.outcome !== "not-applied") throw error;
        if (!["TOO_LARGE", "REFUSED", "BAD_OPTION"].includes(error.code)) throw error;
        size = Math.ceil(batch.length / 2);
        if (error.code === "TOO_LARGE") this.#batchRecords = size;
      }
    }
  }

  /** A new tenant may begin with older records, which the application then migrates. */
  #chooseDefinition(passed: string): UntypedTable {
    const { definition, stored, isUndefined } = this.#tenant;
    const isEarlier = ["", ...Object.keys(definition.migrations ?? {})].slice(0, -1).includes(passed);
    if (!stored.isNew || !(isUndefined || isEarlier)) return definition;
    return { ...stored.definition(definition.key), migrations: standInsFor(passed === "" ? [] : [passed]) };
  }

  async #write(batch: readonly CheckedRecord[]): Promise<void> {
    const { quorate, keyspace, name, limit } = this.#tenant;
    let outcomes: readonly Outcome[] = [];
    await repeatLateWrite(quorate, limit.timeoutMs, () =>
      quorate.transact(async (tx) => {
        const records = tx.table(this.#definition!).at(name);
        // A value that is no record must be replaceable, so the table does not read it.
        const stored = await Promise.all(batch.map(({ recordKey }) => tx.in(keyspace).get(recordKey)));
        outcomes = batch.map(({ record, bytes }, place) => {
          const old = stored[place]?.value;
          if (old !== undefined && isDeepStrictEqual(decodeRecord(old), decodeRecord(bytes))) return "unchanged";
          if (old !== undefined && !this.#overwrites) return "kept";
          records.put(record);
          return old === undefined ? "added" : "replaced";
        });
      }, limit),
    );
    for (const outcome of outcomes) this.counts[outcome] += 1;
    if (outcomes.includes("kept")) this.keptKey ||= showKey(batch[outcomes.indexOf("kept")]!.recordKey);
  }
}

function nameMigration(name: string): string {
  return name === "" ? "no migration" : `the migration "${name}"`;
}
