import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connect, createNode, freePorts, jobQueue, type NodeEvent, type Quorate, type EmbeddedNode } from "quorate";

/** Events of all nodes, each with the node that emitted it. */
const events: (NodeEvent & { readonly on: number })[] = [];
const running = new Map<number, EmbeddedNode>();
let data = "";
let quorate: Quorate;

/**
 * Waits until a node emits an event that fits. The first test that hangs here shows what is
 * missing.
 */
async function emitted<K extends NodeEvent["kind"]>(
  on: number,
  kind: K,
  fits: (event: Extract<NodeEvent, { kind: K }>) => boolean = () => true,
): Promise<Extract<NodeEvent, { kind: K }>> {
  for (;;) {
    const found = events.find((event) => event.on === on && event.kind === kind && fits(event as never));
    if (found !== undefined) return found as never;
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

/** Returns the value of one metric line, such as `quorate_leader` or `name{label="x"}`. */
async function metric(node: EmbeddedNode, line: string): Promise<number> {
  const response = await fetch(`${node.endpoint.replace("ws", "http")}/metrics`);
  const text = await response.text();
  const found = text.split("\n").find((each) => each.startsWith(`${line} `));
  assert.notEqual(found, undefined, `${line} is missing in ${text}`);
  return Number(found!.slice(line.length));
}

before(async () => {
  data = await mkdtemp(join(tmpdir(), "quorate-observe-"));
  const ports = await freePorts(3);
  const peers = new Map(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const start = async (id: number): Promise<void> => {
    const onEvent = (event: NodeEvent): void => void events.push({ ...event, on: id });
    running.set(
      id,
      await createNode({ cluster: "seen", id, data: join(data, String(id)), peers, electionTimeoutMs: 3_000, onEvent }),
    );
  };
  await Promise.all([1, 2, 3].map(start));
  quorate = connect([...running.values()].map(({ endpoint }) => endpoint));
});
after(async () => {
  await quorate.close();
  await Promise.all([...running.values()].map((node) => node.close()));
  await rm(data, { recursive: true, force: true });
});

test("writes, sessions and locks are counted, and every stage of a write is measured on the leader", async () => {
  for (let count = 0; count < 10; count++) await quorate.kv.put("a", String(count));
  const held = await quorate.lock.acquire("job");
  const { leader } = running.get(1)!.replica.state();
  const leading = running.get(leader)!;
  assert.equal(await metric(leading, "quorate_leader"), leader);
  assert.equal(await metric(leading, "quorate_is_leader"), 1);
  assert.equal(await metric(leading, "quorate_locks"), 1);
  assert.equal(await metric(leading, "quorate_sessions"), 1);
  assert.ok((await metric(leading, "quorate_write_duration_seconds_count")) >= 10);
  assert.ok((await metric(leading, "quorate_log_sync_duration_seconds_count")) >= 10);
  for (const stage of ["queue", "replicate", "apply"]) {
    const name = `quorate_write_stage_duration_seconds`;
    assert.ok((await metric(leading, `${name}_count{stage="${stage}"}`)) >= 10, stage);
    assert.ok((await metric(leading, `${name}_sum{stage="${stage}"}`)) > 0, stage);
  }
  await held.release();
});

test("all locks are counted, however many there are", async () => {
  const names = Array.from({ length: 1_200 }, (_, index) => `many/${index}`);
  const claims = Array.from({ length: names.length / 10 }, (_, index) => names.slice(index * 10, index * 10 + 10));
  const held = await Promise.all(claims.map((locks) => quorate.lock.acquire(locks)));
  const node = running.get(running.get(1)!.replica.state().leader)!;
  while ((await metric(node, "quorate_locks")) !== names.length);
  await Promise.all(held.map((each) => each.release()));
});

test("jobs are counted by queue", async () => {
  await jobQueue(quorate, "mails").add("old", { dueDateMs: 0 });
  await jobQueue(quorate, "mails").add("new");
  const node = running.get(running.get(1)!.replica.state().leader)!;
  const line = 'quorate_jobs_waiting{queue="mails"} 2';
  while (!(await (await fetch(`${node.endpoint.replace("ws", "http")}/metrics`)).text()).includes(line));
  assert.equal(await metric(node, 'quorate_jobs_late{queue="mails"}'), 1);
  assert.equal(await metric(node, 'quorate_jobs_failed{queue="mails"}'), 0);
});

test("a node reports that it started, who leads and why, which peer it lost, and that it stopped", async () => {
  const { leader } = running.get(1)!.replica.state();
  const other = leader === 1 ? 2 : 1;
  for (const [id, { endpoint }] of running) assert.equal((await emitted(id, "started")).endpoint, endpoint);
  await emitted(other, "peer-connected", ({ peer }) => peer === leader);
  await running.get(leader)!.close();
  running.delete(leader);
  await emitted(leader, "stopped");
  const change = await emitted(other, "leader-changed", ({ previous }) => previous === leader);
  assert.equal(change.why, `node ${leader} stopped leading: it handed over to node ${change.leader}`);
  assert.notEqual(change.leader, leader);
  await emitted(other, "peer-lost", ({ peer }) => peer === leader);
});
