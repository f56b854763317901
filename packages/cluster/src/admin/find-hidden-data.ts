/** Looks for the stored data that a deploy would put out of reach. */
import { APP_MACHINE, findRisks, type Manifest, nameRoom, type Risk, type StoredRoom } from "@quorate/app";
import { type Clock, QuorateError, reasonOf } from "@quorate/base";
import { RECORDS, TABLE_KEYSPACES } from "@quorate/kv";
import { type CallOptions, decodeSealed } from "@quorate/machine";
import { type Quorate, UntypedRooms } from "@quorate/sdk";
import { type LocalBundle, LocalRunner } from "./local-runner.ts";

/** Returns a sentence for each change that hides data, or whose data cannot be read. */
export async function findHiddenData(
  quorate: Quorate,
  clock: Clock,
  { old, bundle }: { readonly old: Manifest; readonly bundle: LocalBundle & { readonly manifest: Manifest } },
  options: CallOptions,
): Promise<readonly string[]> {
  const runner = new LocalRunner(bundle, clock);
  const findData = (risk: Risk): Promise<string | null> =>
    "table" in risk ? findRecords(quorate, risk.table, options) : findField(quorate, runner, risk, options);
  const found: string[] = [];
  try {
    for (const risk of findRisks(old, bundle.manifest)) {
      const evidence = await findData(risk).catch((error: unknown) => {
        if (!(error instanceof QuorateError)) throw error;
        return `the stored data could not be checked: ${error.message}`;
      });
      if (evidence !== null) found.push(`${risk.why} (${evidence})`);
    }
  } finally {
    runner.close();
  }
  return found;
}

async function findRecords(quorate: Quorate, table: string, options: CallOptions): Promise<string | null> {
  const tenants = quorate.tenants(TABLE_KEYSPACES + table);
  const hasRecords = async (tenant: string): Promise<boolean> =>
    (await tenants.at(tenant).count({ prefix: RECORDS }, options)).count > 0;
  // The list leaves out the tenants that a token may not see. A count fails instead.
  await hasRecords("any");
  for await (const tenant of tenants.list(options))
    if (await hasRecords(tenant)) return `tenant ${JSON.stringify(tenant)} has records`;
  return null;
}

async function findField(
  { client }: Quorate,
  runner: LocalRunner,
  { room, field }: Extract<Risk, { readonly field: string }>,
  options: CallOptions,
): Promise<string | null> {
  const lastMigration = room.migrations.at(-1)?.name ?? "";
  for await (const [key, [bytes]] of new UntypedRooms(client, APP_MACHINE).records(`${room.name}/`, options)) {
    const stored = decodeSealed(bytes) as StoredRoom;
    try {
      // An idle room may get the field from a migration that it has not passed yet.
      const state = stored.migration === lastMigration ? stored.state : await runner.present(key, bytes);
      if (typeof state === "object" && state !== null && Object.hasOwn(state, field)) return `${nameRoom(key)} has it`;
    } catch (error) {
      return `${nameRoom(key)} cannot be migrated: ${reasonOf(error)}`;
    }
  }
  return null;
}
