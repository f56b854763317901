import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import type { MemberChange, ReplicaReport } from "@quorate/client";
import { createNodeClock } from "@quorate/log/node";
import { completeChange } from "../../../../packages/cluster/src/admin/members/complete-change.ts";

const TASK = { clock: createNodeClock(), timeoutMs: 60_000, caller: "command", warn: assert.fail } as const;

/** What the nodes report about node 3. */
interface Reported {
  /** `silent` means that no node answers. */
  readonly role: "follower" | "non-voter" | "removed" | "silent";
  readonly applied: number;
}

/** A cluster of three nodes, whose first leader forgets the change that it has begun. */
class ForgetfulCluster {
  readonly requests: MemberChange[] = [];
  readonly #reported: readonly Reported[];

  /** @param reported - the reports after each request, beginning with none. The last one stays. */
  constructor(reported: readonly Reported[]) {
    this.#reported = reported;
  }

  endpoints(): readonly { readonly endpoint: string }[] {
    return [1, 2, 3].map((node) => ({ endpoint: String(node) }));
  }

  status(endpoint: string): Promise<ReplicaReport> {
    const { role: roleOf3, applied } = this.#reported[this.requests.length] ?? this.#reported.at(-1)!;
    if (roleOf3 === "silent")
      return Promise.reject(new QuorateError("DEADLINE", "no answer", { outcome: "not-applied" }));
    const node = Number(endpoint);
    const role = node === 1 ? "leader" : node === 2 ? "follower" : roleOf3;
    const voters = roleOf3 === "follower" ? "1 2 3" : "1 2";
    const nonVoters = roleOf3 === "non-voter" ? "3" : "";
    return Promise.resolve({ node, role, applied, voters, nonVoters } as ReplicaReport);
  }

  changeMembers(endpoint: string, change: MemberChange): Promise<void> {
    if (endpoint !== "1")
      return Promise.reject(new QuorateError("NO_LEADER", "ask node 1", { outcome: "not-applied" }));
    this.requests.push(change);
    return Promise.resolve();
  }
}

test("`member replace` repeats a request that a new leader does not know, and ends only when the node votes", async () => {
  const cluster = new ForgetfulCluster([
    { role: "non-voter", applied: 9 },
    { role: "non-voter", applied: 9 },
    { role: "follower", applied: 10 },
  ]);
  const change = { action: "add", node: 3, force: false } as const;
  const reports = await completeChange(cluster, change, TASK);
  assert.equal(reports.get(3)?.role, "follower");
  assert.deepEqual(cluster.requests, [change, change]);
});

test("`member replace` of a node that never votes fails, and says how to continue", async () => {
  const cluster = new ForgetfulCluster([{ role: "non-voter", applied: 9 }]);
  await assert.rejects(
    completeChange(cluster, { action: "add", node: 3, force: false }, { ...TASK, timeoutMs: 300 }),
    /\(add 3\) has begun, but is not complete\. To continue, run the command again/u,
  );
});

test("`member add` ends with an error if somebody removes the node while it catches up", async () => {
  const cluster = new ForgetfulCluster([
    { role: "removed", applied: 8 },
    { role: "non-voter", applied: 9 },
    { role: "removed", applied: 10 },
    { role: "follower", applied: 11 },
  ]);
  await assert.rejects(completeChange(cluster, { action: "add", node: 3, force: false }, TASK), {
    code: "ABORTED",
    message: /node 3 was removed/u,
  });
  assert.equal(cluster.requests.length, 2);
});

test("`member add` continues if only a node that lags behind does not know the new member", async () => {
  const cluster = new ForgetfulCluster([
    { role: "removed", applied: 8 },
    { role: "non-voter", applied: 9 },
    { role: "removed", applied: 8 },
    { role: "follower", applied: 10 },
  ]);
  const reports = await completeChange(cluster, { action: "add", node: 3, force: false }, TASK);
  assert.equal(reports.get(3)?.role, "follower");
});

test("`member remove` does not report success while no node answers", async () => {
  const cluster = new ForgetfulCluster([
    { role: "follower", applied: 8 },
    { role: "silent", applied: 0 },
    { role: "removed", applied: 9 },
  ]);
  const reports = await completeChange(cluster, { action: "remove", node: 3, force: false }, TASK);
  assert.equal(reports.size, 3);
});

test("`member remove` succeeds if a busy leader has carried out the request without answering in time", async () => {
  const cluster = new ForgetfulCluster([
    { role: "follower", applied: 8 },
    { role: "removed", applied: 9 },
  ]);
  const carryOut = cluster.changeMembers.bind(cluster);
  cluster.changeMembers = async (endpoint, change) => {
    await carryOut(endpoint, change);
    if (cluster.requests.length > 1)
      throw new QuorateError("BAD_OPTION", "node 3 is not a member", { outcome: "not-applied" });
    throw new QuorateError("DEADLINE", "no answer", { outcome: "unknown", detail: { endpoint } });
  };
  const reports = await completeChange(cluster, { action: "remove", node: 3, force: false }, TASK);
  assert.equal(reports.get(3)?.role, "removed");
});

test("`member add` with --timeout 0 has no time limit", async () => {
  const cluster = new ForgetfulCluster([
    { role: "removed", applied: 8 },
    { role: "follower", applied: 9 },
  ]);
  const reports = await completeChange(cluster, { action: "add", node: 3, force: false }, { ...TASK, timeoutMs: 0 });
  assert.equal(reports.get(3)?.role, "follower");
});
