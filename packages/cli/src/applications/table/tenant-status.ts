/** What `quorate table status` says about a tenant. */
import type { Manifest } from "@quorate/app";
import type { IndexShape, StoredIndex } from "@quorate/kv";
import type { StoredTenant } from "@quorate/sdk";

type DeployedTable = Manifest["tables"][number];

interface IndexStatus extends IndexShape {
  /** Only a deploy knows it. */
  readonly name: string | null;
  /** `missing`: the deploy has the index, and the tenant does not. */
  readonly state: StoredIndex["state"] | "missing";
}

export interface TenantStatus {
  /** The last one that has begun. */
  readonly migration: string | null;
  readonly isMigrated: boolean;
  readonly onTrial: string | null;
  /** The migrations of the deploy that have not begun. */
  readonly pending: readonly string[];
  readonly indexes: readonly IndexStatus[];
}

export function statusOf(stored: StoredTenant, deployed: DeployedTable | undefined): TenantStatus {
  const { migration, isMigrated, onTrial } = stored;
  const migrations = ["", ...(deployed?.migrations ?? [])];
  const wanted = deployed === undefined ? [] : listIndexes(deployed);
  const present = stored.indexes.map(({ fields, kind, state }): IndexStatus => {
    const name = wanted.find((each) => isSame(each, { fields, kind }))?.name ?? null;
    return { name, fields, kind, state };
  });
  return {
    migration: migration || null,
    isMigrated,
    onTrial,
    pending: migrations.includes(migration) ? migrations.slice(migrations.indexOf(migration) + 1) : [],
    indexes: [...present, ...wanted.filter((index) => !present.some((each) => isSame(each, index)))],
  };
}

export function showMigrations({ migration, isMigrated, onTrial, pending }: TenantStatus): string {
  return [
    migration === null ? "none" : `${migration}: ${isMigrated ? "done" : "begun"}`,
    ...(onTrial === null ? [] : [`${onTrial}: on trial`]),
    ...pending.filter((name) => name !== onTrial).map((name) => `${name}: pending`),
  ].join("; ");
}

export function showIndexes({ indexes }: TenantStatus): string {
  const shown = indexes.map(
    ({ name, fields, kind, state }) =>
      `${kind === "unique" ? "unique " : ""}${name ?? ""}(${fields.join(", ")}): ${state}`,
  );
  return shown.join("; ") || "none";
}

function listIndexes({ indexes, named = [] }: DeployedTable): readonly IndexStatus[] {
  return indexes.map((fields, place) => {
    const own = named[place];
    const kind = own === undefined ? "plain" : own.isUnique ? "unique" : "named";
    return { name: own?.name ?? null, fields: fields.split(", "), kind, state: "missing" };
  });
}

function isSame(one: IndexShape, other: IndexShape): boolean {
  return one.kind === other.kind && one.fields.join(", ") === other.fields.join(", ");
}
