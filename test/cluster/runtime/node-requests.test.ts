import assert from "node:assert/strict";
import { test } from "node:test";
import { answerTopics } from "../../../packages/cluster/src/runtime/node-requests.ts";
import { failure, NO_BYTES } from "../fakes.ts";

test("the sender of a node request gets the error of its topic, and any other fault with an unknown outcome", async () => {
  const answer = answerTopics({
    refusing: () => Promise.reject(failure("NO_LEADER")),
    faulty: () => assert.fail("oops"),
  });
  for (const [topic, expected] of [
    ["refusing", ["NO_LEADER", "not-applied"]],
    ["faulty", ["BAD_COMMAND", "unknown"]],
    ["absent", ["BAD_COMMAND", "not-applied"]],
  ] as const)
    assert.deepEqual(
      await new Promise((resolve) => answer(topic, NO_BYTES, (error) => resolve([error!.code, error!.outcome]))),
      expected,
    );
});
