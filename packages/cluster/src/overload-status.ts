import type { Usage } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import type { HostStatus, Replica } from "@quorate/log";
import type { ClientPort } from "@quorate/net";

/** Shorter waits are those of an ordinary burst. */
const NOTABLE_MS = { log: 100, reads: 100, etcd: 500, runner: 500 };
const ADVICE = 'See "Overload" in docs/operating/failures.md';

/**
 * Returns how long commands and reads wait at this node, which clients use the time, and a sentence for each queue that is long.
 *
 * @param others - the fields of the node's parts, which describe the runners and etcd's port.
 */
export function overloadFields(
  replicas: readonly Replica[],
  clients: Pick<ClientPort, "findAddress" | "findWatchBacklog">,
  others: StatusFields,
  host: Pick<HostStatus, "readQueueMs" | "busiestReaders"> = {},
): StatusFields {
  const lines: string[] = [];
  let queueMs = 0;
  let slowest: Replica | null = null;
  for (const replica of replicas) {
    const delayMs = Math.round(replica.state().queueMs ?? 0);
    if (delayMs > queueMs) [queueMs, slowest] = [delayMs, replica];
  }
  const busiestClients = slowest === null ? "" : describeSessions(slowest, clients);
  if (queueMs >= NOTABLE_MS.log) {
    const users = describe("clients", busiestClients);
    lines.push(`commands wait ${queueMs} ms for the log of group ${slowest!.group}. ${users}${ADVICE}`);
  }
  const reads = { delayMs: host.readQueueMs ?? 0, busiest: host.busiestReaders ?? [] };
  const watches = clients.findWatchBacklog?.() ?? reads;
  const slower = watches.delayMs > reads.delayMs ? watches : reads;
  const readQueueMs = Math.round(slower.delayMs);
  const busiestReaders = showUsage(slower.busiest, String);
  if (readQueueMs >= NOTABLE_MS.reads) {
    const what = slower === reads ? "reads" : "watches";
    lines.push(`${what} wait ${readQueueMs} ms for their turn. ${describe("clients", busiestReaders)}${ADVICE}`);
  }
  const etcdMs = Number(others["etcdQueueMs"] ?? 0);
  if (etcdMs >= NOTABLE_MS.etcd)
    lines.push(
      `requests wait ${etcdMs} ms at etcd's port. ${describe("clients", others["busiestEtcdClients"])}${ADVICE}`,
    );
  const runnerMs = Number(others["runnerQueueMs"] ?? 0);
  if (runnerMs >= NOTABLE_MS.runner) {
    const users = [describe("methods", others["busiestMethods"]), describe("rooms", others["busiestRooms"])];
    lines.push(`calls wait ${runnerMs} ms for a runner. ${users.join("")}${ADVICE}`);
  }
  return {
    queueMs,
    ...(busiestClients === "" ? {} : { busiestClients }),
    ...(readQueueMs === 0 ? {} : { readQueueMs, busiestReaders }),
    ...(lines.length === 0 ? {} : { overload: lines.join("\n") }),
  };
}

export function showUsage<K>(usage: readonly Usage<K>[], name: (key: K) => string): string {
  return usage.map(({ key, share }) => `${name(key)} ${Math.round(100 * share)} %`).join(", ");
}

function describeSessions(replica: Replica, clients: Pick<ClientPort, "findAddress">): string {
  return showUsage(replica.status().busiestSessions ?? [], (session) => {
    const address = clients.findAddress?.(replica.group, session) ?? "";
    return address === "" ? `session ${session}` : `session ${session} at ${address}`;
  });
}

function describe(what: string, usage: StatusFields[string]): string {
  return usage === undefined || usage === "" ? "" : `Busiest ${what}: ${usage}. `;
}
