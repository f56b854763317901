/** Three PostgreSQL servers, of which two must have each commit on disk, under pgbench. */
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "quorate";
import { until } from "../sites/local-sites.ts";
import type { Load, Nodes, System } from "./systems.ts";

const DEBIAN_VERSIONS = "/usr/lib/postgresql";
/** Each caller has a process of its own. More of them only lower the rate. */
const CALLERS_MAX = 256;
const SETTINGS = [`max_connections=${CALLERS_MAX + 16}`, "shared_buffers=512MB", "unix_socket_directories="];

/** Returns the folder of the newest version's programs, or "" if they must be on the PATH. */
export function findPostgresPrograms(): string {
  const [version] = existsSync(DEBIAN_VERSIONS) ? readdirSync(DEBIAN_VERSIONS).sort().reverse() : [];
  return version === undefined ? "" : join(DEBIAN_VERSIONS, version, "bin");
}

/** Returns the reason instead if Postgres is missing. */
export function findPostgres(): System | string {
  const programs = findPostgresPrograms();
  if (["postgres", "pgbench"].some((name) => spawnSync(join(programs, name), ["--version"]).status !== 0))
    return "postgres or pgbench does not start: install Debian's postgresql";
  const load = fileURLToPath(new URL("postgres-load.mjs", import.meta.url));
  return {
    loadCommand: [process.execPath, load, join(programs, "pgbench")],
    callersMax: CALLERS_MAX,
    warmUpSeconds: 2,
    start: (folder, sizes) => startServers(programs, folder, sizes),
  };
}

async function startServers(programs: string, folder: string, load: Load): Promise<Nodes> {
  const { operation, keys, tenants = 1, valueBytes } = load;
  const options = { ...chooseOwner(folder), cwd: folder };
  const run = (name: string, ...args: string[]): string =>
    execFileSync(join(programs, name), args, { ...options, encoding: "utf8" }).trim();
  const ports = (await freePorts(3)).map(String);
  const primary = ["--host=127.0.0.1", `--port=${ports[0]}`, "--username=postgres"];
  const sql = (text: string): string => run("psql", ...primary, "-XAtc", text);
  const servers: ChildProcess[] = [];
  const serve = (port: string): void => {
    const args = ["-D", port, "-h", "127.0.0.1", "-p", port, ...SETTINGS.map((setting) => `--${setting}`)];
    servers.push(spawn(join(programs, "postgres"), args, { ...options, stdio: "ignore" }));
  };
  // With this signal, a server first ends its other processes.
  const stop = (): Promise<unknown> =>
    Promise.all(servers.map(async (server) => server.kill("SIGQUIT") && once(server, "exit")));
  try {
    run("initdb", "--auth=trust", "--username=postgres", "--no-locale", "--no-sync", ports[0]!);
    serve(ports[0]!);
    await until("Postgres", () => spawnSync(join(programs, "pg_isready"), primary).status === 0);
    sql(`create table accounts (id int primary key, sum bigint, note text);
      insert into accounts select id, 0, repeat('x', ${valueBytes}) from generate_series(1, ${keys}) id;
      create table orders (tenant int, id bigserial, customer int, status int, note text, primary key (tenant, id));
      create index on orders (tenant, customer);
      create index on orders (tenant, status)`);
    if (operation === "update")
      sql(`insert into orders select id % ${tenants}, id, id, id % 4, repeat('x', ${valueBytes})
        from generate_series(1, ${keys}) id; analyze orders`);
    for (const port of ports.slice(1)) {
      run("pg_basebackup", ...primary, "--checkpoint=fast", "--write-recovery-conf", `--pgdata=${port}`);
      serve(port);
    }
    sql("alter system set synchronous_standby_names = 'ANY 1 (*)'");
    sql("select pg_reload_conf()");
    const countStandbys = "select count(*) from pg_stat_replication where sync_state = 'quorum'";
    await until("the standbys of Postgres", () => sql(countStandbys) === "2");
  } catch (error) {
    await stop();
    throw error;
  }
  const countCheckpoints = (): number => Number(sql(countCheckpointsQuery(Number(sql("show server_version_num")))));
  return { endpoints: [`127.0.0.1:${ports[0]}`], pids: servers.map(({ pid }) => pid!), countCheckpoints, stop };
}

function countCheckpointsQuery(version: number): string {
  return version < 170_000
    ? "select checkpoints_timed + checkpoints_req from pg_stat_bgwriter"
    : "select num_timed + num_requested from pg_stat_checkpointer";
}

/** Postgres refuses to run as root, so root gives `folder` to the user postgres. */
export function chooseOwner(folder: string): { uid?: number; gid?: number } {
  if (process.getuid!() !== 0) return {};
  const idOf = (flag: string): number => Number(execFileSync("id", [flag, "postgres"]));
  const [uid, gid] = [idOf("-u"), idOf("-g")];
  chmodSync(dirname(folder), 0o711);
  chownSync(folder, uid, gid);
  return { uid, gid };
}
