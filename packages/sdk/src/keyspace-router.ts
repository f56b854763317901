import { QuorateError } from "@quorate/base";
import { type Client, routerOf } from "@quorate/client";
import { KEYSPACE_MACHINE, type KeyspaceRouter, type OperationResult, refusalError } from "@quorate/kv";
import { listNames } from "./keyspace-names.ts";
import { createAtomic } from "./transactions/atomic.ts";
import type { TransactionContext } from "./transactions/contest.ts";

/** Sends the requests of keyspaces to the groups that the client's range cache names. */
export function keyspaceRoutes(client: Client): Pick<KeyspaceRouter, "ask" | "callerOf"> {
  const router = routerOf(client);
  return {
    ask: (key, options, send) => router.ask(KEYSPACE_MACHINE, key, options, send),
    callerOf: (group) => router.callerOf(group),
  };
}

export function keyspaceRouter(client: Client, context: TransactionContext): KeyspaceRouter {
  return {
    ...keyspaceRoutes(client),
    connection: context.connection,
    commit: (...values) => commitOverGroups(context, ...values),
    tenantsOf: (keyspace, options) => listNames(client, context.clock, keyspace, options),
    nowMs: () => context.clock.nowMs(),
  };
}

/** Runs a transaction of a keyspace by `atomic`, with the results and errors that it has in one group. */
async function commitOverGroups(
  context: TransactionContext,
  ...[keyspace, { when, operations, otherwise }, options]: Parameters<KeyspaceRouter["commit"]>
): ReturnType<KeyspaceRouter["commit"]> {
  const result = await createAtomic(context, true)
    .when(keyspace, ...when.map((compare) => ({ compare })))
    .do(keyspace, ...operations.map((command) => ({ command })))
    .otherwise(keyspace, ...(when.length === 0 ? [] : otherwise).map((command) => ({ command })))
    .commit(options)
    .catch((error: unknown) => {
      throw error instanceof QuorateError && error.code === "REFUSED" ? refusalError(error) : error;
    });
  return { succeeded: result.succeeded, results: result.results as readonly OperationResult[] };
}
