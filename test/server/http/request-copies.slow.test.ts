import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { lockMachine } from "@quorate/lock";
import { connect } from "quorate";
import { hashOf, newToken } from "../../../packages/server/src/security/tokens.ts";
import { writeTokens } from "../../quorate/write-tokens.ts";
import { embeddedCluster, until } from "../embedded-cluster.ts";
import { bearer, send, succeed, summarize } from "./lock-requests.ts";

const ttlMs = 600_000;
const [FOREIGN, ENDED] = ["422 REFUSED key-reused", "410 LOCK_LOST lease-ended"];

const folder = mkdtempSync(join(tmpdir(), "quorate-request-copies-"));
const secrets = { billing: newToken(), refunds: newToken() };
const rights = { read: [], write: [], machines: [], metrics: false, admin: false, lock: ["order/"] };
const tokens = join(folder, "tokens.json");
writeTokens(
  tokens,
  Object.entries(secrets).map(([name, token]) => ({ ...rights, name, sha256: hashOf(token) })),
);
const cluster = await embeddedCluster({ tokens });
const { endpoint } = await cluster.start(1, { peers: { 1: cluster.peers[1]! } });
after(async () => {
  await cluster[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});
const [billing, refunds] = [bearer(secrets.billing), bearer(secrets.refunds)];

test("a withdrawal ends a request that waits, that holds its lock, or that has not arrived", async () => {
  const lock = "order/withdrawn";
  const [holds, waits, late] = [1, 2, 3].map(() => ({ lock, requestId: crypto.randomUUID() }));
  const describe = () => succeed(endpoint, "describe", { lock }, billing);
  await succeed(endpoint, "acquire", { ...holds, ttlMs }, billing);
  const busy = await send(endpoint, "acquire", { ...waits, ttlMs }, billing);
  assert.match(`${summarize(busy)}: ${busy.body.message}`, /^409 DEADLINE lock-busy: .*withdraw its requestId/u);
  const waiting = send(endpoint, "acquire", { ...waits, ttlMs, waitMs: 120_000 }, billing);
  await until("it waits", async () => (await describe()).waiterCount === 1);
  assert.deepEqual(await succeed(endpoint, "withdraw", waits, billing), { withdrawn: true });
  assert.equal(summarize(await waiting), ENDED);
  assert.deepEqual(await succeed(endpoint, "withdraw", holds, billing), { withdrawn: true });
  assert.deepEqual(await succeed(endpoint, "withdraw", late, billing), { withdrawn: false });
  for (const request of [holds, waits, late])
    assert.equal(summarize(await send(endpoint, "acquire", { ...request, ttlMs }, billing)), ENDED);
  assert.equal((await describe()).holderCount, 0);
  assert.equal(summarize(await send(endpoint, "withdraw", { ...late, lock: "other" }, billing)), "403 DENIED");
});

test("a requestId belongs to one token and one owner, but not to one address", async () => {
  const request = { lock: "order/owned", requestId: crypto.randomUUID(), owner: "worker 1" };
  const { id } = await succeed(endpoint, "acquire", { ...request, ttlMs }, billing);
  for (const [fields, caller] of [
    [request, refunds],
    [{ ...request, owner: "worker 2" }, billing],
    [{ ...request, owner: undefined }, billing],
  ]) {
    assert.equal(summarize(await send(endpoint, "acquire", { ...fields, ttlMs }, caller)), FOREIGN);
    assert.equal(summarize(await send(endpoint, "withdraw", fields, caller)), FOREIGN);
  }
  assert.equal((await succeed(endpoint, "acquire", { ...request, ttlMs }, billing)).id, id);

  const unowned = { lock: "order/unowned", requestId: crypto.randomUUID(), ttlMs };
  const first = await succeed(endpoint, "acquire", unowned, billing);
  assert.equal((await succeed(endpoint, "acquire", unowned, { ...billing, localAddress: "127.0.0.2" })).id, first.id);
});

test("a Node client is the same caller as an HTTP caller with its token, and no other", async () => {
  await using same = connect({ endpoints: [endpoint], token: secrets.billing });
  await using other = connect({ endpoints: [endpoint], token: secrets.refunds });
  const [lock, requestId] = ["order/mixed", crypto.randomUUID()];
  const { id } = await same.lock.lease(lock, { ttlMs, requestId });
  await assert.rejects(other.lock.lease(lock, { ttlMs, requestId }), { reason: "key-reused" });
  await assert.rejects(other.lock.withdraw(lock, { requestId }), { reason: "key-reused" });
  await assert.rejects(same.lock.withdraw("other", { requestId }), { code: "DENIED" });
  assert.equal((await succeed(endpoint, "acquire", { lock, ttlMs, requestId }, billing)).id, id);
  assert.equal(await same.lock.withdraw(lock, { requestId }), true);
});

test("a client of the wire protocol cannot name another token, at any address", async () => {
  await using other = connect({ endpoints: [endpoint], token: secrets.refunds });
  const [lock, secret] = ["order/wire", crypto.randomUUID().replaceAll("-", "")];
  await succeed(endpoint, "acquire", { lock, ttlMs, requestId: secret }, billing);
  const { command, result } = lockMachine.codecs;
  const requester = { tokenName: "billing", hasOwner: false };
  const bytes = command.encode({ kind: "withdraw", secret, locks: [lock], value: new Uint8Array(0), requester });
  for (const address of ["lock@5", "lock@4", "lock"])
    assert.equal(result.decode((await other.client.call(address, bytes)).bytes).kind, "refused");
});

test("a requestId that others may choose too gets 400", async () => {
  const order = crypto.randomUUID();
  for (const requestId of ["00000000-0000-0000-0000-000000000000", order]) {
    const reply = await send(endpoint, "acquire", { lock: `order/${order}`, ttlMs, requestId }, billing);
    assert.equal(summarize(reply), "400 BAD_OPTION");
    assert.match(reply.body.message, /random UUID/u);
  }
});
