import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "quorate";
import { findFailure } from "quorate/sim";

const ONE_RUN = { faults: [], seeds: 1, nodes: 1, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };

/** Returns the ids of the leases that a client and a process take, each in two lives. */
async function collectIds(seed: number): Promise<string[]> {
  const ids = new Set<string>();
  async function takeLease(q, { faults, number }) {
    ids.add((await q.lock.lease(`door ${number}`, { ttlMs: 60_000, shared: true })).id);
    if (number <= 2) await faults.crash();
  }
  const processes = { web: (life) => takeLease(connect("db.invalid:1"), life) };
  const { failure } = await findFailure({ ...ONE_RUN, seed, clients: [takeLease], processes });
  assert.equal(failure?.text, undefined);
  return [...ids];
}

test("the ids of leases depend on the seed alone, and differ between clients, processes and lives", async () => {
  const [first, again, other] = [await collectIds(1), await collectIds(1), await collectIds(2)];
  assert.deepEqual(again, first);
  const secrets = [...first, ...other].map((id) => /[\da-f]{32}/u.exec(Buffer.from(id, "base64url").toString())![0]);
  assert.equal(new Set(secrets).size, 8);
});

test("a lease outlives its client without being a leak, and counts as a lock that was held or lost", async () => {
  const lines: string[] = [];
  let kept;
  async function client(q) {
    kept = await q.lock.lease("kept", { ttlMs: 60_000 });
    const { id } = await q.lock.lease("brief", { ttlMs: 100 });
    await sleep(300);
    await assert.rejects(q.lock.extend(id), { code: "LOCK_LOST", reason: "lease-ended" });
  }
  const isHeld = async (q) => ((await q.lock.validate("kept", kept.token)) ? null : "the lease has ended");
  const print = (line: string) => lines.push(line);
  const { failure, counts } = await findFailure({ ...ONE_RUN, clients: [client], invariants: [isHeld], print });
  assert.equal(failure?.text, undefined);
  assert.deepEqual([counts["locks held"], counts["locks lost"], counts["locks held at return"]], [2, 1, undefined]);
  assert.doesNotMatch(lines.join("\n"), /leak/u);
});

test("a client can withdraw by a requestId from crypto.randomUUID(), and the story shows that", async () => {
  async function client(q) {
    const requestId = crypto.randomUUID();
    await q.lock.lease("door", { ttlMs: 60_000, requestId });
    assert.equal(await q.lock.withdraw("door", { requestId }), true);
    await q.lock.lease("door", { ttlMs: 60_000, requestId });
  }
  const { failure } = await findFailure({ ...ONE_RUN, clients: [client] });
  assert.match(failure.witness, /the request with this requestId has ended/u);
  assert.match(failure.text, /lock\.withdraw\("door", .*true/u);
});

test("a pause outlasts a lease under which a client writes without a fence, and the story shows the lease", async () => {
  let acknowledged = 0;
  async function client(q) {
    const { id } = await q.lock.lease("counter", { ttlMs: 2_000, delayMs: 0, timeoutMs: 0 });
    const count = Number((await q.kv.get("count"))?.text ?? 0);
    await q.kv.put("count", String(count + 1));
    acknowledged += 1;
    await q.lock.release(id);
  }
  const isExact = async (q) =>
    Number((await q.kv.get("count"))?.text ?? 0) < acknowledged ? "an update is lost" : null;
  const { failure } = await findFailure({
    ...ONE_RUN,
    seeds: 100,
    faults: ["client-stop"],
    begin: () => void (acknowledged = 0),
    clients: [client, client],
    invariants: [isExact],
  });
  assert.match(failure.witness, /an update is lost/u);
  assert.match(failure.text, /lock\.lease\("counter", .*token: \d+, validMs: \d+\}/u);
  assert.match(failure.text, /lock\.release\(.*false/u);
});
