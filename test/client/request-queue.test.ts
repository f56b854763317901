import assert from "node:assert/strict";
import { test } from "node:test";
import { lockMachine } from "@quorate/lock";
import { ORIGIN } from "../../packages/client/src/requests/origin.ts";
import { clientWithSession, NO_BYTES, track } from "./scripted-nodes.ts";

/** Each request carries the first letter of its origin, so that the node can tell them apart. */
async function start(kind) {
  const { clock, client, node } = await clientWithSession({ sessionTtlMs: 600_000 });
  node.answersPings = true;
  const ask = (key, options = {}) =>
    track(client[kind]("kv", Uint8Array.of(key.charCodeAt(0)), { timeoutMs: 60_000, ...options, [ORIGIN]: { key } }));
  const sentBy = (key) => node.sent(kind).filter((frame) => (frame.command ?? frame.query)[0] === key.charCodeAt(0));
  /** Sends 40 requests, and answers the first 10 so slowly that the windows shrink. */
  const congest = async (key) => {
    for (let count = 0; count < 40; count++) ask(key);
    for (const frame of sentBy(key).slice(0, 10)) {
      await clock.pass(200);
      node.reply(frame, NO_BYTES);
    }
  };
  return { clock, node, ask, sentBy, congest };
}

for (const kind of ["call", "read"]) {
  test(`the ${kind}s of a busy origin wait in the client, and those of others pass them`, async () => {
    const { clock, node, ask, sentBy, congest } = await start(kind);
    await congest("busy");
    for (let count = 0; count < 40; count++) ask("busy");
    for (let count = 1; count <= 5; count++) {
      const other = ask("other");
      await clock.pass(5);
      assert.equal(sentBy("other").length, count);
      node.reply(sentBy("other").at(-1), NO_BYTES);
      await clock.settle();
      assert.equal(other.state, "done");
    }
    assert.equal(sentBy("busy").length, 40);
  });

  test(`a ${kind} that is given up while it waits is never sent`, async () => {
    const { clock, node, ask, sentBy, congest } = await start(kind);
    await congest("busy");
    const controller = new AbortController();
    const aborted = ask("busy", { signal: controller.signal });
    ask("busy");
    controller.abort();
    for (const frame of sentBy("busy").slice(10)) node.reply(frame, NO_BYTES);
    await clock.settle();
    assert.equal(aborted.state, "ABORTED not-applied");
    assert.equal(sentBy("busy").length, 41);
  });
}

test("closing a client sends none of its backlog", async () => {
  const { clock, client, node } = await clientWithSession();
  const calls = Array.from({ length: 50 }, () => track(client.call("kv", new Uint8Array(100_000))));
  const sentCount = node.sent("call").length;
  void client.close();
  await clock.settle();
  assert.equal(node.sent("call").length, sentCount);
  assert.equal(calls.filter(({ state }) => state === "CLOSED not-applied").length, 50 - sentCount);
  assert.ok(sentCount < 10);
});

test("a flood of urgent calls keeps to the window of its session, and takes turns with other calls", async () => {
  const { clock, client, node } = await clientWithSession();
  const confirm = lockMachine.codecs.command.encode({ kind: "confirm", claims: [] });
  for (let count = 0; count < 5_000; count++) track(client.call("lock", confirm));
  track(client.call("kv", NO_BYTES));
  assert.ok(node.sent("call").length <= 1_016);
  for (const frame of node.sent("call").slice(0, 50)) node.reply(frame);
  await clock.settle();
  assert.ok(node.sent("call").some(({ machine }) => machine === "kv"));
});

test("while a full disk refuses the settle of an abandoned call, further calls are sent", async () => {
  const { clock, client, node } = await clientWithSession({ sessionTtlMs: 600_000 });
  node.answersPings = true;
  const inRoom = { timeoutMs: 1_000, [ORIGIN]: { key: "room" } };
  track(client.call("kv", new Uint8Array(300_000), inRoom));
  track(client.call("kv", NO_BYTES, { ...inRoom, timeoutMs: 0 }));
  await clock.pass(1_000);
  assert.equal(node.sent("call").length, 1);
  node.refuse(node.last("settle"), "DISK_FULL");
  await clock.settle();
  assert.equal(node.sent("call").length, 2);
});
