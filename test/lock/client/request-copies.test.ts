import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { lock, RELAY } from "@quorate/lock";
import { TestClock } from "../../test-clock.ts";
import { imageBytes, LogOfOne, settled, TestCaller } from "../log-of-one.ts";

const idOf = (number: number) => createHash("sha256").update(`${number}`).digest("hex").slice(0, 32);
const requestId = idOf(0);
const REQUEST = { ttlMs: 10_000, delayMs: 0, requestId, timeoutMs: 0 };
const ENDED = { code: "LOCK_LOST", reason: "lease-ended", outcome: "not-applied", message: /new requestId/ };
const FOREIGN = { code: "REFUSED", reason: "key-reused" };

function createScene() {
  const [log, clock] = [new LogOfOne(), new TestClock()];
  const callers = [1, 2, 3].map((session) => new TestCaller(log, clock, session, 60_000));
  const [ann, ben, cat] = callers.map((caller, index) => lock(caller, clock, { owner: `process ${index}` }));
  const isFree = async () => (await cat.list()).locks.length === 0;
  const restore = () => {
    const bytes = imageBytes(log.machine.image());
    log.machine = log.restored();
    assert.deepEqual(imageBytes(log.machine.image()), bytes);
  };
  return { log, clock, callers, ann, ben, cat, isFree, restore };
}

/** Takes the lease as a node does for an HTTP caller. */
async function relay(client, options = {}) {
  let decline;
  const lease = await client.lease("a", {
    ...REQUEST,
    ...options,
    [RELAY]: { tokenName: "", onLease: (given) => (decline = given) },
  });
  return { lease, decline: () => decline().then(settled) };
}

test("copies share one place in the queue, and all get the same lease", async () => {
  const { ann, ben, cat } = createScene();
  const held = await cat.acquire("a");
  const first = ann.lease("a", REQUEST);
  await settled();
  const behind = cat.acquire("a");
  await settled();
  const copies = [first, ben.lease("a", REQUEST), ben.lease("a", REQUEST)];
  await settled();
  const sessions = (await cat.describe("a")).waiters.map(({ session }) => session);
  assert.deepEqual(sessions, [2, 3], "a listing shows the session of the newest copy");
  await held.release();
  const leases = await Promise.all(copies);
  assert.equal(new Set(leases.map(({ id }) => id)).size, 1);
  await ben.release(leases[0].id);
  assert.ok((await behind).token > leases[0].token);
});

for (const leaver of ["earlier", "later"])
  for (const how of ["times out", "is aborted", "loses its session"])
    test(`if the ${leaver} copy ${how}, the other one waits on`, async () => {
      const { log, clock, callers, ann, ben, cat } = createScene();
      const held = await cat.acquire("a");
      const abort = new AbortController();
      const leave = () =>
        assert.rejects(ann.lease("a", { ...REQUEST, timeoutMs: 1_000, signal: abort.signal }), {
          code: { "times out": "DEADLINE", "is aborted": "ABORTED", "loses its session": "SESSION_ENDED" }[how],
        });
      const earlier = leaver === "earlier" ? leave() : null;
      await settled();
      const staying = ben.lease("a", REQUEST);
      await settled();
      const leaving = earlier ?? leave();
      await settled();
      if (how === "is aborted") abort.abort();
      if (how === "loses its session") log.endSessions(1);
      if (how === "loses its session") callers[0].end();
      await clock.pass(1_500);
      await leaving;
      await held.release();
      assert.equal(await cat.validate("a", (await staying).token), true);
    });

test("a request leaves the queue with its last copy, and can then be repeated", async () => {
  const { log, callers, ann, ben, cat } = createScene();
  const held = await cat.acquire("a");
  const copies = [ann, ann, ben].map((each) => assert.rejects(each.lease("a", REQUEST), { code: "SESSION_ENDED" }));
  await settled();
  log.endSessions(1, 2);
  for (const caller of callers.slice(0, 2)) caller.end();
  await Promise.all(copies);
  assert.equal((await cat.describe("a")).waiterCount, 0);
  await held.release();
  await cat.lease("a", REQUEST);
});

test("a copy is granted in the step in which the session of a later copy ends", async () => {
  const { log, ann, ben, cat } = createScene();
  await cat.acquire("a", { delayMs: 0 });
  const staying = ben.lease("a", REQUEST);
  await settled();
  void ann.lease("a", REQUEST).catch(() => "its session ends");
  await settled();
  log.endSessions(3, 1);
  assert.equal(await ben.validate("a", (await staying).token), true);
});

const ENDS = {
  "its release": ({ ben }, { id }) => ben.release(id),
  "its withdrawal": ({ ben }) => ben.withdraw("a", { requestId }),
  "its expiry": ({ log }) => log.advanceTo(10_000),
  "a forced release": ({ ben }) => ben.forceRelease("a", { now: true, reason: "a test" }),
  "a failover with a loss": ({ log }) => {
    log.machine.entriesLost(log.now(0), 0);
    log.advanceTo(10_000);
  },
  "a restore": ({ log }) => {
    log.machine = log.restored();
    log.machine.noteRestored((log.revision += 1e9), log.logTimeMs);
    log.advanceTo(10_000);
  },
};
for (const [what, end] of Object.entries(ENDS))
  test(`after ${what}, a late copy takes no lock`, async () => {
    const scene = createScene();
    await end(scene, await scene.ann.lease("a", REQUEST));
    scene.restore();
    await assert.rejects(scene.ben.lease("a", REQUEST), ENDED);
    assert.ok(await scene.isFree());
  });

test("a restore remembers the request of an old lease for an hour from then", async () => {
  const { log, ann } = createScene();
  const request = { ...REQUEST, ttlMs: 7_201_000 };
  await ann.lease("a", request);
  log.advanceTo(7_200_000);
  log.machine = log.restored();
  log.machine.noteRestored((log.revision += 1e9), log.logTimeMs);
  log.advanceTo(7_202_000);
  await ann.withdraw("b", { requestId: idOf(1) });
  await assert.rejects(ann.lease("a", request), ENDED);
});

test("a withdrawal needs a lock, by which a node can check its rights", () => {
  const requester = { tokenName: "", hasOwner: false };
  const command = { kind: "withdraw", secret: requestId, locks: [], value: new Uint8Array(0), requester };
  assert.throws(() => new LogOfOne().apply(1, command), /no lock/);
});

test("a withdrawal may overtake all copies", async () => {
  const { ann, ben, isFree } = createScene();
  assert.equal(await ann.withdraw(["b", "a"], { requestId }), false);
  await assert.rejects(ben.lease(["a", "b"], REQUEST), ENDED);
  assert.ok(await isFree());
});

test("a withdrawal ends the wait of all copies, and lets the next waiter in", async () => {
  const { ann, ben, cat } = createScene();
  await cat.acquire("a", { shared: true });
  const copies = [ann, ben].map((each) => assert.rejects(each.lease("a", REQUEST), ENDED));
  await settled();
  const behind = cat.acquire("a", { shared: true });
  assert.equal(await cat.withdraw("a", { requestId }), true);
  await Promise.all([...copies, behind]);
  assert.equal(await cat.withdraw("a", { requestId }), false);
});

test("a request that has found the lock busy can be repeated", async () => {
  const { ann, cat } = createScene();
  const held = await cat.acquire("a");
  await assert.rejects(ann.lease("a", { ...REQUEST, ifAvailable: true }), { reason: "lock-busy" });
  await held.release();
  await ann.lease("a", REQUEST);
});

test("a lease is given back only when each copy that has got it has declined", async () => {
  const { ann, ben, isFree, restore } = createScene();
  const copies = [await relay(ann), await relay(ben), await relay(ann)];
  for (const { decline } of copies) {
    restore();
    assert.ok(!(await isFree()));
    await decline();
    await decline();
  }
  assert.ok(await isFree());
  assert.ok((await ann.lease("a", REQUEST)).token > copies[0].lease.token);
});

test("a copy that has got the lease keeps it after its session has ended", async () => {
  const { log, ann, ben } = createScene();
  const { token } = await ann.lease("a", REQUEST);
  log.endSessions(1);
  await (await relay(ben)).decline();
  assert.equal(await ben.validate("a", token), true);
});

test("a lease stays although more copies decline than the log lists", async () => {
  const { ann, ben, restore } = createScene();
  const { token } = await ann.lease("a", REQUEST);
  const late = await Promise.all(Array.from({ length: 16 }, () => relay(ben)));
  restore();
  for (const { decline } of late) await decline();
  assert.equal(await ben.validate("a", token), true);
});

test("of more than 16 waiting copies, the oldest gives way", async () => {
  const { ann, ben, cat } = createScene();
  const held = await cat.acquire("a");
  const oldest = assert.rejects(ann.lease("a", REQUEST), { code: "LOCK_LOST" });
  await settled();
  const others = Array.from({ length: 16 }, () => ben.lease("a", REQUEST));
  await oldest;
  await held.release();
  assert.equal(new Set((await Promise.all(others)).map(({ id }) => id)).size, 1);
});

const [ONE, OTHER] = ["worker 1", "worker 2"].map((owner) => ({ value: new TextEncoder().encode(owner) }));
const withToken = (tokenName: string) => ({ [RELAY]: { tokenName } });
for (const { what, first, second } of [
  { what: "another owner", first: ONE, second: OTHER },
  { what: "no owner", first: ONE, second: {} },
  { what: "an owner that the request lacks", first: {}, second: { value: new TextEncoder().encode("process 0") } },
  { what: "another token", first: withToken("billing"), second: withToken("refunds") },
  { what: "no token", first: withToken("billing"), second: {} },
])
  test(`a caller with ${what} can neither repeat nor withdraw a request`, async () => {
    const { ann, ben, restore } = createScene();
    const { id } = await ann.lease("a", { ...REQUEST, ...first });
    restore();
    await assert.rejects(ben.lease("a", { ...REQUEST, ...second }), FOREIGN);
    await assert.rejects(ben.withdraw("a", { requestId, ...second }), FOREIGN);
    await assert.rejects(ben.withdraw("b", { requestId, ...first }), FOREIGN);
    assert.equal((await ben.lease("a", { ...REQUEST, ...first })).id, id);
  });

test("a requestId that others may choose too is refused, and a random one is not", async () => {
  const { ann, isFree } = createScene();
  for (const id of [
    "00000000-0000-0000-0000-000000000000",
    "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF",
    "00000000-0000-4000-8000-000000000017",
    "00000000-0000-4000-8000-000000009731",
    "d41d8cd98f00b204e9800998ecf8427e",
    "0000000000000000017c3e9a5b2d84f6",
    "aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee",
    "12345678-1234-1234-1234-123456789012",
    "0123456789abcdef0123456789abcdef",
    "00112233-4455-6677-8899-aabbccddeeff",
    "deadbeef".repeat(4),
    "3fa85f64-5717-4562-b3fc-2c963f66afa6",
  ])
    await assert.rejects(ann.lease("a", { ...REQUEST, requestId: id }), { code: "BAD_OPTION", message: /random/ }, id);
  await assert.rejects(ann.lease(["a", `order/${requestId.toUpperCase()}`], REQUEST), { message: /lock's name/ });
  assert.ok(await isFree());
  for (let number = 0; number < 2_000; number++) await ann.withdraw("a", { requestId: idOf(number) });
});

for (const refusal of [{ code: "NOT_ACTIVE" }, { code: "DENIED", reason: "needs-admin" }])
  test(`a request that meets ${refusal.code} during an upgrade gets its lease, and keeps it afterwards`, async () => {
    const { callers, ann, ben } = createScene();
    const call = callers[0].call.bind(callers[0]);
    callers[0].call = (address, ...rest) =>
      address === "lock@5"
        ? Promise.reject(new QuorateError(refusal.code, "not yet", { outcome: "not-applied", reason: refusal.reason }))
        : call(address, ...rest);
    const { id, token } = await ann.lease("a", REQUEST);
    await assert.rejects(ann.withdraw("a", { requestId }), { code: "NOT_ACTIVE", message: /upgrade/ });
    await (await relay(ben)).decline();
    assert.equal(await ben.validate("a", token), true);
    await ben.release(id);
    await assert.rejects(ann.lease("a", REQUEST), ENDED);
  });

test("during an upgrade, a copy whose place another has taken is not told that its request has ended", async () => {
  const { callers, ann, ben, cat } = createScene();
  for (const caller of callers) {
    const call = caller.call.bind(caller);
    const refusal = new QuorateError("NOT_ACTIVE", "not yet", { outcome: "not-applied" });
    caller.call = (address, ...rest) => (address === "lock@5" ? Promise.reject(refusal) : call(address, ...rest));
  }
  const held = await cat.acquire("a");
  const first = assert.rejects(ann.lease("a", REQUEST), { reason: "lock-revoked", message: /taken its place/ });
  await settled();
  const second = ben.lease("a", REQUEST);
  await first;
  await held.release();
  await second;
});
