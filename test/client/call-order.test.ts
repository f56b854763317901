import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { clientWithSession } from "./scripted-nodes.ts";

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
    assert.deepEqual(laterNumbers(), expected);
  });
}
