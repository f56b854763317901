/** The peers of the lock service, each with its usual Node client or over HTTP. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "quorate";
import { until } from "../sites/local-sites.ts";
import { NODE_LOAD, type Nodes, nodesOf, startEtcd, startServer, type System } from "./systems.ts";

/** Only the client runs on V8. */
const CLIENT_WARM_UP_SECONDS = 10;
const CLIENTS = fileURLToPath(new URL("clients", import.meta.url));

/** Returns the reason instead if the peer's server or client is missing. */
export function findLockPeer(peer: "Redlock" | "etcd", isOverHttp: boolean = false): System | string {
  const { program, debian, start } =
    peer === "etcd"
      ? { program: "etcd", debian: "etcd-server", start: startEtcd }
      : { program: "redis-server", debian: "redis-server", start: startRedis };
  if (spawnSync(program, ["--version"]).status !== 0) return `${program} does not start: install Debian's ${debian}`;
  if (!isOverHttp && !existsSync(join(CLIENTS, "node_modules")))
    return `its client is missing: run npm ci --prefix ${CLIENTS}`;
  return { loadCommand: NODE_LOAD, lockClient: peer, warmUpSeconds: CLIENT_WARM_UP_SECONDS, start };
}

/** Three independent servers, each of which syncs a write before it answers. */
async function startRedis(folder: string): Promise<Nodes> {
  const ports = (await freePorts(3)).map(String);
  const children = ports.map((port) => {
    const dir = join(folder, port);
    mkdirSync(dir);
    const flags = { bind: "127.0.0.1", port, dir, appendonly: "yes", appendfsync: "always", save: "" };
    const args = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
    return startServer("redis-server", args, {});
  });
  const endpoints = ports.map((port) => `127.0.0.1:${port}`);
  const nodes = nodesOf(children, endpoints);
  const answers = (port: string): boolean => spawnSync("redis-cli", ["-p", port, "ping"]).status === 0;
  try {
    await until("Redis", () => ports.every(answers));
  } catch (error) {
    await nodes.stop();
    throw error;
  }
  return nodes;
}
