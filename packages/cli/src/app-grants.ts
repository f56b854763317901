import { JOB_ROOMS } from "@quorate/app";
import {
  ENDINGS_KEYSPACE,
  ONCE_KEYSPACE,
  QUEUES_PREFIX,
  RUNS_PREFIX,
  SCHEDULE_LOCKS,
  TABLE_KEYSPACES,
} from "@quorate/sdk";
import { bundleApp } from "@quorate/server";

export type AppGrants = Readonly<Record<"write" | "writeKeyspace" | "writeRoom" | "lock", readonly string[]>>;

/** Returns what a client or worker of an application needs: its rooms, tables and queues, schedules and idempotency keys. */
export async function grantsOfApp(file: string): Promise<AppGrants> {
  const { rooms, tables, queues } = (await bundleApp(file)).app.manifest;
  const queueKeys = queues.map((name) => `${QUEUES_PREFIX}${name}/`);
  return {
    write: [...queueKeys, RUNS_PREFIX + SCHEDULE_LOCKS],
    lock: [...queueKeys, SCHEDULE_LOCKS],
    writeKeyspace: [
      ...tables.map(({ name }) => `${TABLE_KEYSPACES}${name}/`),
      ...queues.map((name) => `${ENDINGS_KEYSPACE}/${name}/`),
      `${ONCE_KEYSPACE}/`,
    ],
    writeRoom: [...rooms.map(({ name }) => `${name}/`), ...queues.map((name) => `${JOB_ROOMS}/${name}/`)],
  };
}
