/** The port on loopback at which a server listens during `setUp`. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { realTimers } from "../platform/real-process.ts";

const CLOSE_MS_MAX = 2_000;
const POLL_MS = 10;
/** The state in the kernel's table of sockets. */
const ESTABLISHED = "01";

export async function findFreePort(): Promise<number> {
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  const { port } = listener.address() as AddressInfo;
  await once(listener.close(), "close");
  return port;
}

/** Gives the clients of a port some time to close their connections. Returns whether all have. */
export async function awaitDisconnects(port: number): Promise<boolean> {
  for (let waitedMs = 0; hasConnections(port); waitedMs += POLL_MS) {
    if (waitedMs >= CLOSE_MS_MAX) return false;
    await new Promise<void>((resolve) => void realTimers.setTimeout(resolve, POLL_MS));
  }
  return true;
}

function hasConnections(port: number): boolean {
  const rows = readFileSync("/proc/net/tcp", "latin1").trim().split("\n");
  return rows.some((row) => {
    const [, localAddress, , state] = row.trim().split(/\s+/u);
    return state === ESTABLISHED && Number.parseInt(localAddress!.split(":")[1]!, 16) === port;
  });
}
