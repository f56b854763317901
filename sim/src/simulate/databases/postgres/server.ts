import { appendFileSync, existsSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { constants } from "node:os";
import { dirname, join } from "node:path";
import type { Link } from "../link.ts";
import type { Lockstep } from "../lockstep.ts";
import { findProgram } from "../programs.ts";
import type { ServerKind } from "../server-kind.ts";
import { PostgresDecoder } from "./decoder.ts";
import { encodeQuery, encodeStartup, Frames, readRow } from "./messages.ts";

const DEBIAN_FOLDER = "/usr/lib/postgresql";
const PORT = 5432;
const SOCKET_NAME = `.s.PGSQL.${PORT}`;
/** The defaults of Linux, for which Postgres's settings have 0. */
const KEEP_ALIVE = { idleSeconds: 7_200, intervalSeconds: 75, probes: 9 };
/** `ALTER SYSTEM` cannot override these. The library sees a commit by its `fdatasync`, and lets no sync reach the real disk. */
const FIXED_SETTINGS = [
  "restart_after_crash=off",
  "logging_collector=off",
  "log_destination=stderr",
  "fsync=on",
  "wal_sync_method=fdatasync",
];

/** Defaults that make runs cheap. `ALTER SYSTEM` in `setUp` overrides them. */
const SETTINGS = `
full_page_writes = off
shared_buffers = 16MB
autovacuum = off
jit = off
max_parallel_workers_per_gather = 0
max_logical_replication_workers = 0
bgwriter_delay = 10s
log_checkpoints = off
# The other kinds of shared memory outlive a killed server.
dynamic_shared_memory_type = mmap
`;

export const POSTGRES: ServerKind = {
  name: "Postgres",
  port: PORT,
  log: { pattern: "pg_wal/0*", folder: "pg_wal", isPreallocated: true },
  // The fast shutdown. After SIGTERM, it would wait for all clients to leave.
  stopSignal: constants.signals.SIGINT,
  refusesRoot: true,
  socketName: SOCKET_NAME,
  packageName: "postgresql",
  createDecoder: (listener) => new PostgresDecoder(listener),

  findProgram() {
    const versions = existsSync(DEBIAN_FOLDER) ? readdirSync(DEBIAN_FOLDER) : [];
    const newestFirst = versions.sort((one, other) => Number(other) - Number(one));
    const program = findProgram(
      ["postgres"],
      newestFirst.map((version) => join(DEBIAN_FOLDER, version, "bin")),
    );
    return program && realpathSync(program);
  },

  async initialize({ workspace, program, dataFolder, socketFolder, run }, { password }) {
    const passwordFile = join(socketFolder, "password");
    workspace.addFile(passwordFile, password);
    await run(join(dirname(program), "initdb"), [
      ...["--pgdata", dataFolder, "--username", "postgres", "--pwfile", passwordFile],
      ...["--auth-local", "trust", "--auth-host", "scram-sha-256"],
      ...["--encoding", "UTF8", "--locale", "C.UTF-8", "--wal-segsize", "1", "--no-sync"],
    ]);
    appendFileSync(join(dataFolder, "postgresql.conf"), SETTINGS);
    await run(program, ["--single", "-D", dataFolder, "-c", "exit_on_error=on", "postgres"], "CREATE DATABASE app\n");
  },

  listArguments: ({ dataFolder, socketFolder }, access) => [
    ...["-D", dataFolder, ...FIXED_SETTINGS.flatMap((setting) => ["-c", setting])],
    ...(access === null
      ? ["-h", "", "-p", String(PORT), "-k", socketFolder]
      : ["-h", "127.0.0.1", "-p", String(access.port), "-k", ""]),
  ],

  prepareStart({ dataFolder, socketFolder }) {
    rmSync(join(socketFolder, `${SOCKET_NAME}.lock`), { force: true });
    // It names a segment of shared memory, whose id another program may have got since.
    rmSync(join(dataFolder, "postmaster.pid"), { force: true });
    return {
      keepAliveOf: (session) => ({
        idleMs: 1000 * (session.tcp_keepalives_idle || KEEP_ALIVE.idleSeconds),
        intervalMs: 1000 * (session.tcp_keepalives_interval || KEEP_ALIVE.intervalSeconds),
        probes: session.tcp_keepalives_count || KEEP_ALIVE.probes,
        userTimeoutMs: session.tcp_user_timeout || undefined,
        isImpatient: false,
      }),
      describeLoss: (hasLostLog) => (hasLostLog ? "recovers without the unsynced end of its log" : null),
    };
  },

  urlOf: ({ port, password }) => `postgres://postgres:${password}@127.0.0.1:${port}/app`,

  async save(_installation, server) {
    // The fast shutdown, which also ends the sessions that `setUp` has left open.
    server.child.kill("SIGINT");
    await server.ended;
  },

  findBlockers,
};

/** The session through which the simulator asks the server of each run. */
const observers = new WeakMap<Lockstep, Link>();

/**
 * Asks through an extra session, as Postgres's isolation tester does. That logs in for replication, so it takes none of
 * the slots of `max_connections`. If the server refuses it, the result is empty.
 */
async function findBlockers(lockstep: Lockstep, pid: number): Promise<readonly number[]> {
  let link = observers.get(lockstep);
  if (link === undefined || link.isEnded) {
    if (link !== undefined) lockstep.disconnect(link);
    link = await lockstep.connect();
    observers.set(lockstep, link);
    link.write(encodeStartup({ user: "postgres", database: "postgres", replication: "database" }));
  }
  // An earlier question may have been answered late, because it has met the lock of a session in a delay.
  link.take();
  link.write(encodeQuery(`SELECT unnest(pg_blocking_pids(${pid}))`));
  await lockstep.settle();
  const frames = new Frames();
  frames.push(link.take());
  const pids: number[] = [];
  for (let frame; (frame = frames.next()) !== null;)
    if (frame.type === "D") pids.push(Number(String(readRow(frame.body)[0])));
  return pids;
}
