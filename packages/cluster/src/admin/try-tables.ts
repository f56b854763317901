/** Tries the changed tables of a deploy on their stored records. Each client checks again before it changes a tenant. */
import type { Manifest } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { LAYOUT_KEY, TABLE_KEYSPACES } from "@quorate/kv";
import { findMisfit, type Quorate, type UntypedTable } from "@quorate/sdk";
import { refusal } from "./try-migrations.ts";

export interface BundledTables {
  readonly manifest: Manifest;
  /** Runs the application in this process, as a client of its tables would. Without it, tables are not tried. */
  readonly loadTables?: () => readonly UntypedTable[];
}

interface Options {
  readonly force: boolean;
  readonly timeoutMs: number;
  readonly onProgress?: (stage: string, done: number) => void;
}

/**
 * Returns notes on what could not be checked, and on indexes that cannot be built.
 *
 * @throws QuorateError `BAD_OPTION` if a tenant cannot be migrated, unless the deploy is forced.
 */
export async function tryTables(
  quorate: Quorate,
  old: Manifest,
  { manifest, loadTables }: BundledTables,
  { force, timeoutMs, onProgress }: Options,
): Promise<readonly string[]> {
  if (loadTables === undefined) return [];
  const deployed = new Set(old.tables.map((table) => JSON.stringify(table)));
  const changed = manifest.tables
    .filter(({ indexes, migrations = [] }) => indexes.length + migrations.length > 0)
    .filter((table) => !deployed.has(JSON.stringify(table)));
  const notes: string[] = [];
  let checkedTenants = 0;
  let definitions: readonly UntypedTable[] | undefined;
  /** Returns why a tenant of the table cannot be migrated; null if the deploy may go on. */
  const tryTable = async (name: string): Promise<string | null> => {
    const tenants = quorate.tenants(TABLE_KEYSPACES + name);
    // The list leaves out the tenants that a token may not see. A count fails instead.
    await tenants.at("any").count({ prefix: LAYOUT_KEY }, { timeoutMs });
    for await (const tenant of tenants.list({ timeoutMs })) {
      definitions ??= loadTables();
      const definition = definitions.find((each) => each.name === name)!;
      const misfit = await findMisfit(quorate, definition, tenant, { timeoutMs });
      if (misfit?.stops === "a migration" && !force) return misfit.message;
      if (misfit !== null) notes.push(`${misfit.message} This stops ${misfit.stops} in that tenant.`);
      onProgress?.("tenants of tables checked", ++checkedTenants);
    }
    return null;
  };
  for (const { name } of changed) {
    const why = await tryTable(name).catch((error: unknown) => {
      if (!(error instanceof QuorateError)) throw error;
      notes.push(`the records of table ${name} were not all checked: ${error.message}`);
      return null;
    });
    if (why !== null) throw refusal(`${why} Correct the record or the migration, or add --force`);
  }
  return notes;
}
