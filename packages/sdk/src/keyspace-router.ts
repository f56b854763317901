import { type Client, routerOf } from "@quorate/client";
import { KEYSPACE_MACHINE, type KeyspaceRouter } from "@quorate/kv";
import { type Clock, QuorateError } from "@quorate/machine";

/** Sends the requests of keyspaces to the groups that the client's range cache names. */
export function keyspaceRoutes(client: Client): Pick<KeyspaceRouter, "ask" | "callerOf"> {
  const router = routerOf(client);
  return {
    ask: (key, options, send) => router.ask(KEYSPACE_MACHINE, key, options, send),
    callerOf: (group) => router.callerOf(group),
  };
}

export function keyspaceRouter(client: Client, clock: Clock): KeyspaceRouter {
  const message = "The keys are in several groups, and this client has no transactions over groups.";
  return {
    ...keyspaceRoutes(client),
    commit: () => Promise.reject(new QuorateError("NOT_ACTIVE", "not-applied", message)),
    nowMs: () => clock.nowMs(),
  };
}
