import { argument, type AsyncClosable, QuorateError } from "@quorate/base";
import type { ProcessOptions } from "../options.ts";
import { findContext } from "../platform/context.ts";
import { databasePrograms } from "./database.ts";
import { POSTGRES } from "./postgres/server.ts";
import { PrivateServer } from "./private-server.ts";
import { REDIS } from "./redis/server.ts";
import { Relay } from "./relay.ts";
import type { ServerKind } from "./server-kind.ts";

/** The options of `startPostgres` and `startRedis`. */
export interface DatabaseOptions {
  /**
   * Migrates and fills the database, with any driver or program, and closes its connections. It runs once, outside of the simulation, and `url` works
   * only until it returns. Each run begins with the state that it leaves. Take dates from the server, as by `now()`: `Date`
   * has the real date here, which is years after that of a run.
   */
  readonly setUp?: (url: string) => unknown;
  /** The real time for which the server may work on one statement, before `simulate` throws `DEADLINE`. The default is 20,000. */
  readonly timeoutMs?: number;
}

/**
 * A private database server. Pass it as a value of `processes`, to any number of simulations. Faults pause it, restart it and
 * crash it, unless you pass `{ ...database, spared: true }`.
 */
export interface Database extends ProcessOptions, AsyncClosable {
  /** Ends the server, and removes its folder. The end of the test's process does so too. */
  stop(): Promise<void>;
}

const TIMEOUT_MS = 20_000;
const ARGUMENTS = {
  options: argument.options({ setUp: argument.callback, timeoutMs: argument.wholeNumber(1, 2 ** 31 - 1) }),
};

/**
 * Starts a real, private Postgres that runs in the virtual time of `simulate`. In a run, its address is
 * `postgres://postgres@NAME/app`, where NAME is its key in `processes`. It needs Linux, Postgres (tested with 15 and 18), and a C compiler.
 *
 * @throws QuorateError `BAD_OPTION` if a program is missing, or `setUp` throws.
 * @example
 * ```ts
 * import { execFileSync } from "node:child_process";
 * import { simulate, startPostgres } from "quorate/sim";
 *
 * await using db = await startPostgres({ setUp: (url) => execFileSync("psql", [url, "--file", "schema.sql"]) });
 * const web = { entry: new URL("./server.mjs", import.meta.url), env: { DATABASE_URL: "postgres://postgres@db/app" } };
 * await simulate({ nodes: 0, processes: { db, web1: web, web2: web } });
 * ```
 */
export async function startPostgres(options: DatabaseOptions = {}): Promise<Database> {
  checkCall("startPostgres", arguments);
  return start(POSTGRES, options);
}

/**
 * Starts a real, private Redis or Valkey that runs in the virtual time of `simulate`. In a run, its address is
 * `redis://NAME`, where NAME is its key in `processes`. It needs Linux, the server, and a C compiler.
 *
 * @throws QuorateError `BAD_OPTION` if a program is missing, or `setUp` throws.
 * @example
 * ```ts
 * import { simulate, startRedis } from "quorate/sim";
 *
 * await using cache = await startRedis();
 * const worker = { entry: new URL("./worker.mjs", import.meta.url), env: { REDIS_URL: "redis://cache" } };
 * await simulate({ nodes: 0, processes: { cache, worker1: worker, worker2: worker } });
 * ```
 */
export async function startRedis(options: DatabaseOptions = {}): Promise<Database> {
  checkCall("startRedis", arguments);
  return start(REDIS, options);
}

function checkCall(name: string, values: ArrayLike<unknown>): void {
  argument.checkArguments(name, ARGUMENTS, values);
  if (findContext() !== undefined)
    throw new QuorateError("BAD_OPTION", `${name} cannot be called within a run. Call it before simulate.`, {
      outcome: "not-applied",
    });
}

async function start(kind: ServerKind, { setUp, timeoutMs = TIMEOUT_MS }: DatabaseOptions): Promise<Database> {
  const server = await PrivateServer.start(kind, setUp);
  const main = (): never => {
    const message = `Pass the result of start${kind.name} itself as a value of processes, and do not call its main.`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  };
  const stop = (): Promise<void> => server.stop();
  databasePrograms.set(main, {
    createDecoder: kind.createDecoder,
    install(run) {
      let life: Relay | null = null;
      return {
        serve() {
          life = new Relay(run, server, timeoutMs, life);
          return life.ready;
        },
        persist: () => life!.persist(),
      };
    },
  });
  const database = {
    main,
    ...argument.withCheckedArguments("database", { stop }, { stop: null }),
    [Symbol.asyncDispose]: stop,
  };
  // `simulate` refuses each field that is not a setting of a process.
  return Object.defineProperty(database, "stop", { enumerable: false });
}
