import assert from "node:assert/strict";
import { test } from "node:test";
import { ORIGIN } from "@quorate/client";
import { clientWithSession, NO_BYTES, track } from "./scripted-nodes.ts";

/** Each request carries the first letter of its origin, so that the node can tell them apart. */
async function start(kind) {
  const { clock, client, node } = await clientWithSession({ sessionTtlMs: 600_000 });
  node.answersPings = true;
  const ask = (key, options = {}, origin = { key }) =>
    track(client[kind]("kv", Uint8Array.of(key.charCodeAt(0)), { timeoutMs: 60_000, ...options, [ORIGIN]: origin }));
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
    const gone = ask("busy", {}, { key: "busy", isGone: () => true });
    ask("busy");
    controller.abort();
    for (const frame of sentBy("busy").slice(10)) node.reply(frame, NO_BYTES);
    await clock.settle();
    assert.deepEqual([aborted.state, gone.state], ["ABORTED not-applied", "OVERLOADED not-applied"]);
    assert.equal(sentBy("busy").length, 41);
  });
}
