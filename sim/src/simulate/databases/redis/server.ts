import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { constants } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { realTimers } from "../../platform/real-process.ts";
import { findProgram } from "../programs.ts";
import type { ServerKind, SetUpAccess } from "../server-kind.ts";
import { RedisDecoder } from "./decoder.ts";

const SOCKET_NAME = "redis.sock";
const SETTINGS_NAME = "redis.conf";
/** jemalloc's thread would change the statistics of memory at any time. */
const SETTINGS = "jemalloc-bg-thread no\n";
const KEEP_ALIVE = { idleSeconds: 300, probes: 3 };
const POLL_MS = 10;

export const REDIS: ServerKind = {
  name: "Redis",
  port: 6379,
  log: { pattern: "*.aof*", folder: ".", isPreallocated: false },
  stopSignal: constants.signals.SIGTERM,
  refusesRoot: false,
  socketName: SOCKET_NAME,
  packageName: "redis-server",
  createDecoder: (listener) => new RedisDecoder(listener),
  findProgram: () => findProgram(["redis-server", "valkey-server"]),

  async initialize({ workspace, dataFolder }, { password }) {
    workspace.addFile(join(dataFolder, SETTINGS_NAME), `${SETTINGS}requirepass ${password}\n`);
  },

  listArguments: ({ dataFolder, socketFolder }, access) => [
    ...[join(dataFolder, SETTINGS_NAME), "--dir", dataFolder],
    ...(access === null
      ? ["--port", "0", "--unixsocket", join(socketFolder, SOCKET_NAME)]
      : ["--port", String(access.port), "--bind", "127.0.0.1"]),
  ],

  prepareStart({ dataFolder }) {
    const settings = readFileSync(join(dataFolder, SETTINGS_NAME), "utf8");
    const read = (name: string): string | undefined => new RegExp(`^${name} (.*)$`, "mu").exec(settings)?.[1];
    const idleSeconds = Number(read("tcp-keepalive") ?? KEEP_ALIVE.idleSeconds);
    const { probes } = KEEP_ALIVE;
    const intervalMs = 1000 * Math.max(1, Math.floor(idleSeconds / probes));
    return {
      keepAliveOf: () =>
        idleSeconds === 0 ? null : { idleMs: 1000 * idleSeconds, intervalMs, probes, isImpatient: false },
      describeLoss(hasLostLog) {
        if (read("appendonly") !== "yes") return "has lost all writes since its last snapshot (appendonly no)";
        return hasLostLog
          ? `has lost the unsynced end of its log (appendfsync ${read("appendfsync") ?? "everysec"})`
          : null;
      },
    };
  },

  urlOf: ({ port, password }) => `redis://:${password}@127.0.0.1:${port}`,

  async save(_installation, _server, access) {
    // The server refuses to shut down while it writes its first append-only file.
    while (/^aof_rewrite_(?:in_progress|scheduled):1/mu.test(await ask(access, "INFO persistence", "QUIT")))
      await new Promise<void>((resolve) => void realTimers.setTimeout(resolve, POLL_MS));
    const replies = await ask(access, 'CONFIG SET requirepass ""', "CONFIG REWRITE", "SHUTDOWN SAVE");
    if (replies.includes("-")) throw new Error(`the server cannot save its state after setUp: ${replies}`);
  },

  async persist(lockstep) {
    const link = await lockstep.connect();
    link.write(Buffer.from("SAVE\r\n"));
    await lockstep.settle();
    lockstep.disconnect(link);
    lockstep.log.noteAllSynced();
  },
};

/** Returns all replies, once the server has closed the connection. */
function ask({ port, password }: SetUpAccess, ...commands: readonly string[]): Promise<string> {
  return text(connect(port, "127.0.0.1").end([`AUTH ${password}`, ...commands, ""].join("\r\n")));
}
