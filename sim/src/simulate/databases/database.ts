/** What a run knows of a database among its processes. */
import type { AnyOptions } from "../options.ts";
import type { TcpAddress } from "../platform/tcp-stack.ts";
import type { CreateDecoder } from "../story/statements/decoder.ts";
import type { Session } from "../story/statements/session.ts";

export interface DatabaseRun {
  /** The key of the database in `processes`. */
  readonly name: string;
  readonly seed: number;
  findSession(client: TcpAddress): Session;
  /** Takes a step at which a fault may strike. Returns its duration. `what` names the statement for a report. */
  beginWrite(step: "commit" | "sync", what: string): number;
  /** Tells a kill from a power cut, when a life ends. */
  hasLostPower(): boolean;
  /** Adds a notable line to the report. It follows the name of the database. */
  note(what: string): void;
  /** Ends the run, and makes `simulate` throw. A broken server is no finding that shrinking could explain. */
  abort(error: Error): void;
}

export interface DatabaseProgram {
  readonly createDecoder: CreateDecoder;
  install(run: DatabaseRun): InstalledDatabase;
}

/** A database in one run. Its files outlive its process. */
export interface InstalledDatabase {
  /** Call it within each life of the process. It resolves when the server accepts statements. */
  serve(): Promise<void>;
  /** Keeps what has been written so far through any crash. */
  persist(): void;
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
