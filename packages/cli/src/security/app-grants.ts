import { APP_MACHINE, JOB_ROOMS } from "@quorate/app";
import { ENDINGS_KEYSPACE, QUEUES_PREFIX, TABLE_KEYSPACES } from "@quorate/sdk";
import { bundleApp, type Grants } from "@quorate/server";

export type AppGrants = Readonly<Record<"write" | "writeKeyspace" | "writeRoom" | "lock", readonly string[]>>;

/** Returns the rights to the rooms, tables and queues of an application. */
export async function grantsOfApp(file: string): Promise<AppGrants> {
  const { rooms, tables, queues } = (await bundleApp(file)).manifest;
  const queueKeys = queues.map((name) => `${QUEUES_PREFIX}${name}/`);
  return {
    write: queueKeys,
    lock: queueKeys,
    writeKeyspace: [
      ...tables.map(({ name }) => `${TABLE_KEYSPACES}${name}/`),
      ...queues.map((name) => `${ENDINGS_KEYSPACE}/${name}/`),
    ],
    // `NAME/` would also cover a keyed machine that has the name of a room.
    writeRoom: [
      ...rooms.map(({ name }) => `${APP_MACHINE}/${name}/`),
      ...queues.map((name) => `${JOB_ROOMS}/${name}/`),
    ],
  };
}

/** Returns those of `wanted` that `grants` do not cover, without the kinds that have none. */
export function missingGrants(grants: Grants, wanted: AppGrants): Partial<AppGrants> {
  const { writeRoom = [] } = grants;
  const granted = { ...grants, writeRoom: [...writeRoom, ...writeRoom.map((grant) => `${APP_MACHINE}/${grant}`)] };
  const missing = (Object.keys(wanted) as (keyof AppGrants)[]).map(
    (kind) =>
      [kind, wanted[kind].filter((prefix) => granted[kind]?.some((each) => prefix.startsWith(each)) !== true)] as const,
  );
  return Object.fromEntries(missing.filter(([, prefixes]) => prefixes.length > 0));
}
