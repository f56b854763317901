import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { sessionResults } from "@quorate/machine";
import { clientWithSession, NO_BYTES, settledAsApplied, track } from "./scripted-nodes.ts";

for (const { what, end, expected } of [
  { what: "is refused", end: (node, frame) => node.refuse(frame, "OVERLOADED"), expected: [1, 2, 3] },
  { what: "is answered", end: (node, frame) => node.reply(frame), expected: [1, 3] },
  { what: "fails", end: (node, frame) => node.refuse(frame, "TOO_LARGE"), expected: [1, 3] },
]) {
  test(`after a refusal, retries and then new calls are sent once the last call in flight ${what}`, async () => {
    const { clock, node, call } = await clientWithSession();
    call();
    call();
    const [first, second] = node.sent("call");
    const laterNumbers = () =>
      node
        .sent("call")
        .slice(2)
        .map(({ number }) => number);
    node.refuse(first, "OVERLOADED");
    await clock.pass(CLIENT_LIMITS.retryMsMax);
    call();
    await clock.settle();
    assert.deepEqual(laterNumbers(), []);
    end(node, second);
    await clock.pass(2 * CLIENT_LIMITS.retryMsMin);
    // The refusal has shrunk the window, and a reply widens it.
    node.reply(node.sent("call")[2]);
    await clock.settle();
    assert.deepEqual(laterNumbers(), expected);
  });
}

/** The commands of the calls that the client has sent, as `command@number`. */
const listCalls = (node): string =>
  node
    .sent("call")
    .map(({ command, number }) => `${command[0]}@${number}`)
    .join(" ");

test("calls that the log refuses keep their places, and their numbers stay unreleased until the last call has ended", async () => {
  const { clock, node, client } = await clientWithSession({ limits: { windowMax: 3 } });
  for (const command of [1, 2, 3, 4]) track(client.call("kv", Uint8Array.of(command)));
  const [first, second, third] = node.sent("call");
  node.reply(first);
  const fourth = node.last("call");
  track(client.call("kv", Uint8Array.of(5)));
  for (const frame of [third, second]) node.refuse(frame, "OVERLOADED", { settled: true });
  await clock.pass(3_000);
  assert.equal(listCalls(node), "1@1 2@2 3@3 4@4");
  assert.equal(node.last("renew").releasedTo, 1, "a release would let the fourth call pass");
  node.refuse(fourth, "OVERLOADED", { settled: true });
  node.reply(node.last("renew"), sessionResults.encodeRenewed({ ttlMs: 9_000, expiresAtLogTimeMs: 0 }));
  await clock.pass(CLIENT_LIMITS.retryMsMax);
  node.reply(node.last("call"));
  assert.match(listCalls(node), /^1@1 2@2 3@3 4@4 2@6 3@7/u);
});

test("calls keep their order into the next session", async () => {
  const { clock, node, client } = await clientWithSession({ limits: { windowMax: 2 } });
  for (const command of [1, 2, 3]) track(client.call("kv", Uint8Array.of(command)));
  for (const frame of node.sent("call")) node.refuse(frame, "SESSION_ENDED", { settled: true });
  await clock.settle();
  node.grantSession(8);
  await clock.settle();
  assert.equal(listCalls(node), "1@1 2@2 1@1 2@2");
});

test("on a new connection, later calls wait until a call that was given up is settled", async () => {
  const { clock, node, call, reconnect } = await clientWithSession();
  const controller = new AbortController();
  call({ signal: controller.signal });
  controller.abort();
  call();
  node.reply(node.last("call"));
  const next = await reconnect();
  call();
  await clock.settle();
  assert.deepEqual(next.sent("call"), []);
  next.reply(next.last("settle"), sessionResults.encodeSettled({ outcome: "not-applied" }));
  await clock.settle();
  assert.equal(next.sent("call").length, 1);
});

test("the first call of a new session waits for the calls of the ended one", async () => {
  const { clock, node, client } = await clientWithSession();
  track(client.call("kv", Uint8Array.of(1), { timeoutMs: 0 }));
  await clock.pass(3_100);
  node.refuse(node.last("renew"), "SESSION_ENDED", { settled: true });
  track(client.call("kv", Uint8Array.of(2), { timeoutMs: 0 }));
  await clock.settle();
  node.grantSession(8);
  await clock.settle();
  node.refuse(node.last("call"), "SESSION_ENDED", { settled: true });
  await clock.settle();
  assert.equal(listCalls(node), "1@1 1@1 2@2");
});

test("after a refusal by the log, an urgent call waits for the calls in flight, which may be refused too", async () => {
  const { clock, node, client } = await clientWithSession();
  const confirm = Uint8Array.of(0x82, 4, 0x80);
  track(client.call("lock", confirm));
  track(client.call("lock", confirm));
  const [first, second] = node.sent("call");
  node.refuse(first, "OVERLOADED", { settled: true });
  await clock.pass(1_000);
  assert.equal(node.sent("call").length, 2);
  node.refuse(second, "OVERLOADED", { settled: true });
  await clock.pass(1_000);
  assert.deepEqual(
    node.sent("call").map(({ releasedTo }) => releasedTo),
    [0, 0, 2, 2],
  );
});

for (const { laterRevision, expected } of [
  { laterRevision: 2, expected: "unknown" },
  { laterRevision: 9, expected: "success" },
]) {
  test(`on a full disk, a stray copy of revision 3 ends as ${expected} if a later call has revision ${laterRevision}`, async () => {
    const { clock, client, reconnect } = await clientWithSession();
    const first = client.call("kv", Uint8Array.of(1), { timeoutMs: 0 }).then(
      () => "success",
      ({ outcome }) => outcome,
    );
    const node = (await reconnect()).report({ 1: 1 });
    await clock.pass(50);
    node.refuse(node.last("call"), "DISK_FULL");
    await clock.pass(5);
    node.refuse(node.last("settle"), "DISK_FULL");
    track(client.call("kv", Uint8Array.of(2)));
    await clock.pass(5);
    node.reply(node.last("call"), NO_BYTES, laterRevision);
    await clock.pass(600);
    node.reply(node.last("settle"), settledAsApplied(), 10);
    assert.equal(await first, expected);
  });
}
