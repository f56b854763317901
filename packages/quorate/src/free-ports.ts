import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";

import { argument, QuorateError } from "@quorate/base";

/**
 * Below the ports that systems give to connections and to `listen(0)`, and those of Kubernetes' services. So nobody gets
 * the port of a node by chance while that node is stopped.
 */
const [FIRST_PORT, PORT_COUNT] = [12_000, 18_000];

/** The ports that this process has not tried in this pass through the range. */
let untried: number[] = [];

/**
 * Returns `count` different ports that are free at present. Later calls in this process return other ones. Another program
 * may still take one before it is used.
 *
 * @example
 * ```ts
 * import { freePorts } from "quorate";
 *
 * const peers = Object.fromEntries((await freePorts(3)).map((port, index) => [index + 1, `127.0.0.1:${port}`]));
 * console.log(peers);
 * ```
 */
export async function freePorts(count: number): Promise<number[]> {
  argument.checkArguments("freePorts", { count: argument.wholeNumber(0) }, arguments);
  const ports = new Set<number>();
  for (let attempts = 0; ports.size < count; attempts++) {
    if (attempts === 2 * PORT_COUNT)
      throw new QuorateError("PORT_IN_USE", `only ${ports.size} of ${count} ports are free`, {
        outcome: "not-applied",
      });
    const port = drawPort();
    if (await isFree(port)) ports.add(port);
  }
  return [...ports];
}

function drawPort(): number {
  if (untried.length === 0) untried = Array.from({ length: PORT_COUNT }, (_, index) => FIRST_PORT + index);
  return untried.splice(randomInt(untried.length), 1)[0]!;
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer((socket) => socket.destroy()).listen(port, "127.0.0.1");
  try {
    await once(server, "listening");
  } catch (error) {
    // Windows reserves some ranges.
    if (["EADDRINUSE", "EACCES"].includes((error as NodeJS.ErrnoException).code!)) return false;
    throw error;
  }
  await once(server.close(), "close");
  return true;
}
