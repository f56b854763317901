import type { Clock } from "@quorate/machine";
import { type ClientPort, dialInProcess } from "@quorate/net";
import { connectFrom, type Quorate } from "@quorate/sdk";
import { randomSeed } from "./random-seed.ts";

/**
 * Lifetime of the session in milliseconds. If the node dies, another node can get its lock after
 * this time. A shorter lifetime would need more renewals, and each renewal is a write to the log.
 */
const SESSION_TTL_MS = 30_000;

/** Options of {@link connectInProcess}. */
export interface ConnectInProcessOptions {
  readonly cluster: string;
  /** The id of this node. */
  readonly node: number;
  /** The address of this node, which appears in error messages. */
  readonly endpoint: string;
  readonly port: Pick<ClientPort, "acceptNode">;
  readonly clock: Clock;
}

/**
 * Returns a client for calls of the node itself. It is connected to the client port in the same
 * process, without a network, so it needs neither a token nor a certificate. The node passes the
 * calls on to the leader.
 */
export function connectInProcess({ cluster, node, endpoint, port, clock }: ConnectInProcessOptions): Quorate {
  const dial = dialInProcess({ clock, cluster, port });
  return connectFrom(
    { clock, createDial: () => dial, seed: randomSeed(), owner: `node ${node}`, staysAtOneNode: true },
    { endpoints: [endpoint], sessionTtlMs: SESSION_TTL_MS },
  );
}
