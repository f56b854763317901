import { QuorateError } from "@quorate/base";
import { type ReplicaReport, retryWithin } from "@quorate/client";
import { parseNodeIds } from "@quorate/sdk";
import type { NodeAccess } from "../../groups/node-access.ts";
import { isLeftBehind, requireOneCluster } from "../rivals.ts";
import { type MemberTask, throwIfAborted } from "./member-task.ts";

/** A member of the main group, or a running node that waits to become one. */
export interface MemberInfo {
  readonly node: number;
  /** Whether the list of members has this id. It still does after the node has lost its disk, so check `state`. */
  readonly member: boolean;
  /** Only a leader and a follower vote. */
  readonly state: "leader" | "follower" | "non-voter" | "waits to be added" | "does not answer";
  /** Empty if the node does not answer. */
  readonly endpoint: string;
}

export type Report = ReplicaReport & { readonly endpoint: string };

/** The methods of a client that a change needs. */
export type ChangeClient = Pick<NodeAccess, "changeMembers" | "status"> & {
  endpoints(): readonly { readonly endpoint: string }[];
};

/** Like `reportsOf`, but waits until a node knows the members. Without them, no change could be checked. */
export function awaitReports(client: ChangeClient, task: MemberTask): Promise<ReadonlyMap<number, Report>> {
  return retryWithin(task.clock, task, async ({ timeoutMs }) => {
    throwIfAborted(task);
    const reports = await reportsOf(client, { ...task, timeoutMs });
    if (membersIn(reports).length > 0) return reports;
    throw new QuorateError("NO_REPLICA", "no node that knows the members answers. See: quorate status", {
      outcome: "not-applied",
    });
  });
}

/** Returns the status of every node that answers, by node id. */
export async function reportsOf(client: ChangeClient, task: MemberTask): Promise<ReadonlyMap<number, Report>> {
  const timeoutMs = Math.min(task.timeoutMs || Infinity, 1_500);
  const reports: Report[] = [];
  const asked = new Set<string>();
  const denials: QuorateError[] = [];
  // The first answer gives the client the addresses of all other nodes. So repeat this until every
  // known address was asked.
  for (;;) {
    const notAsked = client.endpoints().filter(({ endpoint }) => !asked.has(endpoint));
    if (notAsked.length === 0) break;
    const ask = async ({ endpoint }: { readonly endpoint: string }): Promise<void> => {
      asked.add(endpoint);
      const report = await client.status(endpoint, { timeoutMs }).catch((error: unknown) => {
        if (error instanceof QuorateError && error.code === "DENIED") denials.push(error);
        return null;
      });
      if (report !== null) reports.push({ ...report, endpoint });
    };
    await Promise.all(notAsked.map(ask));
  }
  if (reports.length === 0 && denials.length > 0) throw denials[0]!;
  const current = requireOneCluster(reports).filter((report) => !isLeftBehind(client.endpoints(), report));
  return new Map(current.map((report) => [report.node, report]));
}

/** Returns the ids of all members of the main group; none if no node has answered. */
export function membersIn(reports: ReadonlyMap<number, Report>): readonly number[] {
  const { voters, nonVoters } = newestReport(reports);
  return [...parseNodeIds(voters), ...parseNodeIds(nonVoters)];
}

/**
 * Returns the report of the replica that has applied the most entries, because this replica knows
 * the latest set of members.
 */
export function newestReport(
  reports: ReadonlyMap<number, Report>,
): Pick<ReplicaReport, "applied" | "voters" | "nonVoters"> {
  return [...reports.values()].reduce<Partial<Report>>(
    (best, report) => ((report.applied ?? -1) > (best.applied ?? -1) ? report : best),
    {},
  );
}

export function describeMembers(reports: ReadonlyMap<number, Report>): readonly MemberInfo[] {
  const members = membersIn(reports);
  const nodes = new Set([...members, ...reports.keys()]);
  return [...nodes]
    .sort((one, other) => one - other)
    .map((node) => {
      const { endpoint = "", role } = reports.get(node) ?? {};
      // If a node has lost its disk and started again with an empty folder, it reports the role
      // `removed`. Its id is still in the list of members, but the node must be added again.
      const state = role === undefined ? "does not answer" : role === "removed" ? "waits to be added" : role;
      return { node, member: members.includes(node), state, endpoint };
    });
}
