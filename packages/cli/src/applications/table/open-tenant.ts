/** Finds a definition for a tenant, so that the commands can use the ordinary client of tables. */
import { QuorateError } from "@quorate/base";
import type { Keyspace } from "@quorate/kv";
import {
  type Quorate,
  readStoredTenant,
  standInsFor,
  type StoredTenant,
  TABLE_KEYSPACES,
  type UntypedTable,
} from "@quorate/sdk";
import { importApp } from "@quorate/server";
import { readManifest } from "../named-rooms.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../../shared/options.ts";

/** In a file, this field has the last migration that a record has passed. Without it, clients would run that again. */
export const MIGRATION_FIELD = "$migration";

export interface TenantOptions extends CommonOptions {
  readonly app?: string;
  readonly keyField?: string;
}

export interface OpenTenant {
  readonly quorate: Quorate;
  readonly name: string;
  readonly keyspace: Keyspace;
  readonly stored: StoredTenant;
  readonly definition: UntypedTable;
  /** Whether neither the tenant nor an application says which migrations the table has. */
  readonly isUndefined: boolean;
  readonly limit: { readonly timeoutMs: number };
}

/** @param mayBeNew - otherwise, a tenant that does not exist is an error, because its name may be misspelt. */
export async function withTenant<T>(
  table: string,
  name: string,
  mayBeNew: boolean,
  options: TenantOptions,
  work: (tenant: OpenTenant) => Promise<T>,
): Promise<T> {
  const { app, keyField } = options;
  const keyspaceName = keyspaceOf(table);
  const own = app === undefined ? undefined : await findInApp(app, table);
  const limit = timeoutOf(options);
  return withCluster(options, async (quorate) => {
    const keyspace = quorate.tenants(keyspaceName).at(name);
    const stored = await readStoredTenant(quorate, table, name, limit);
    const place = `table "${table}", tenant ${JSON.stringify(name)}`;
    if (stored.isNew && !mayBeNew) throw badOption(`${place} has no records. See: quorate table list ${table}`);
    const needsManifest = own === undefined && stored.key === null;
    // This serves stored data: a tenant that 0.4.0 has migrated lacks its unique indexes.
    const mayLackIndexes = mayBeNew && own === undefined && stored.migration !== "" && stored.isMigrated;
    const deployed =
      needsManifest || mayLackIndexes
        ? (await readManifest(quorate, limit)).tables.find((each) => each.name === table)
        : undefined;
    const [key, ...others] = [
      stored.key ?? undefined,
      own?.key,
      needsManifest ? deployed?.key : undefined,
      keyField,
    ].filter((each) => each !== undefined);
    if (key === undefined)
      throw badOption(`${place} does not say which field is its key. Add --app FILE or --key-field FIELD`);
    const other = others.find((each) => each !== key);
    if (other !== undefined)
      throw badOption(`${place}: its key is the field ${JSON.stringify(key)}, not ${JSON.stringify(other)}`);
    const hasDeployedForm = mayLackIndexes && deployed?.migrations?.at(-1) === stored.migration;
    const asDeployed = (stored.isNew || hasDeployedForm) &&
      deployed?.key !== undefined && {
        indexes: deployed.indexes.map((fields) => fields.split(", ")),
        named: deployed.named ?? [],
        migrations: standInsFor(deployed.migrations ?? []),
      };
    // With `named`, even an empty one, `put` does not convert an exported value a second time.
    const definition = own === undefined ? { ...stored.definition(key), ...asDeployed } : { named: [], ...own };
    const isUndefined = needsManifest && asDeployed === false;
    return work({ quorate, name, keyspace, stored, definition, isUndefined, limit });
  });
}

export function keyspaceOf(table: string): string {
  if (/^[A-Za-z][\w-]{0,47}$/u.test(table)) return TABLE_KEYSPACES + table;
  throw badOption(`${JSON.stringify(table)} is not the name of a table. See: quorate table list`);
}

export function lastMigrationOf({ migrations = {} }: UntypedTable): string {
  return Object.keys(migrations).at(-1) ?? "";
}

export function badOption(message: string): QuorateError {
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

async function findInApp(file: string, table: string): Promise<UntypedTable> {
  const exported = Object.values(await importApp(file)) as readonly (UntypedTable | null | undefined)[];
  const found = exported.find((each) => each?.kind === "table" && each.name === table);
  if (!found) throw badOption(`${file} exports no table with the name "${table}"`);
  return found;
}
