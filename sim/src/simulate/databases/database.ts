/** What a run knows of a database among its processes. The code behind it is loaded only when a test starts one. */
import type { AnyOptions } from "../options.ts";
import type { TcpAddress } from "../platform/tcp-stack.ts";
import type { CreateDecoder } from "../story/statements/decoder.ts";
import type { Session } from "../story/statements/session.ts";

export interface DatabaseRun {
  /** The key of the database in `processes`. */
  readonly name: string;
  readonly seed: number;
  findSession(client: TcpAddress): Session;
  /** Ends the run, and makes `simulate` throw. A broken server is no finding that shrinking could explain. */
  abort(error: Error): void;
}

export interface DatabaseProgram {
  readonly createDecoder: CreateDecoder;
  /** Starts the server within its process. It lives until the run ends. */
  serve(run: DatabaseRun): void;
}

/** By the `main` of each handle that `startPostgres` or `startRedis` has returned. */
export const databasePrograms: WeakMap<object, DatabaseProgram> = new WeakMap();

/** Returns the databases among the processes, by their names. */
export function findDatabases({ processes = {} }: Pick<AnyOptions, "processes">): ReadonlyMap<string, DatabaseProgram> {
  const databases = new Map<string, DatabaseProgram>();
  for (const [name, { given }] of Object.entries(processes)) {
    const database = given && databasePrograms.get(given);
    if (database !== undefined) databases.set(name, database);
  }
  return databases;
}
