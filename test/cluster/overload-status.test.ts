import assert from "node:assert/strict";
import { test } from "node:test";
import { overloadFields } from "../../packages/cluster/src/overload-status.ts";

const clients = { findAddress: (group, session) => (group === 3 && session === 7 ? "10.0.0.5" : "") };
const replicaOf = (group, queueMs, busiestSessions = []) => ({
  group,
  state: () => ({ queueMs }),
  status: () => ({ busiestSessions }),
});

test("the status names the group with the longest wait, and who uses its time", () => {
  const sessions = [
    { key: 7, share: 0.96 },
    { key: 9, share: 0.04 },
  ];
  const replicas = [replicaOf(1, 120), replicaOf(3, 310.2, sessions)];
  const others = {
    runnerQueueMs: 900,
    busiestMethods: "a.b 99 %",
    etcdQueueMs: 700,
    busiestEtcdClients: "::1 port 5 99 %",
  };
  const { queueMs, overload } = overloadFields(replicas, clients, others);
  const [log, etcd, runner] = overload.split("\n");
  assert.equal(queueMs, 310);
  assert.match(log, /310 ms for the log of group 3\. Busiest clients: session 7 at 10\.0\.0\.5 96 %, session 9 4 %/);
  assert.match(etcd, /700 ms at etcd's port\. Busiest clients: ::1 port 5 99 %/);
  assert.match(runner, /900 ms for a runner\. Busiest methods: a\.b 99 %\. See/);
});

test("the short waits of a burst are no overload", () => {
  assert.deepEqual(overloadFields([replicaOf(1, 30)], clients, { runnerQueueMs: 60 }), { queueMs: 30 });
});

test("the status names the client that reads most, by its reads or by its watches", () => {
  const host = { readQueueMs: 400, busiestReaders: [{ key: "connection 4 at 10.0.0.5", share: 0.9 }] };
  const statusAt = (delayMs) => {
    const findWatchBacklog = () => ({ delayMs, busiest: [{ key: "connection 6", share: 1 }] });
    return overloadFields([], { findWatchBacklog }, {}, host).overload;
  };
  assert.match(statusAt(0), /^reads wait 400 ms for their turn\. Busiest clients: connection 4 at 10\.0\.0\.5 90 %/);
  assert.match(statusAt(500), /^watches wait 500 ms for their turn\. Busiest clients: connection 6 100 %/);
});
