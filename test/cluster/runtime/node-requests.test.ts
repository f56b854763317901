import assert from "node:assert/strict";
import { test } from "node:test";
import { checkBytes, tupleCodec } from "@quorate/base";
import { Bugs } from "../../../packages/cluster/src/runtime/bugs.ts";
import { answerTopics, askThrough, decodeContent } from "../../../packages/cluster/src/runtime/node-requests.ts";
import { failure, NO_BYTES, nothing } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

test("the sender of a node request gets the error of its topic, and only a fault of the node counts as a bug", async () => {
  const topics = {
    refusing: () => Promise.reject(failure("NO_LEADER")),
    faulty: () => assert.fail("oops"),
    malformed: (content: Uint8Array) => decodeContent(tupleCodec(checkBytes(9)), content),
  };
  for (const { topic, ...expected } of [
    { topic: "refusing", code: "NO_LEADER", outcome: "not-applied", bugCount: 0 },
    { topic: "faulty", code: "ASSERTION", outcome: "unknown", bugCount: 1 },
    { topic: "malformed", code: "BAD_COMMAND", outcome: "not-applied", bugCount: 0 },
    { topic: "absent", code: "BAD_COMMAND", outcome: "not-applied", bugCount: 0 },
  ]) {
    const bugs = new Bugs(new TestClock(), nothing);
    const { code, outcome } = await new Promise((resolve) => answerTopics(topics, bugs)(topic, NO_BYTES, resolve));
    assert.deepEqual({ code, outcome, bugCount: bugs.count }, expected);
  }
});

test("a request to another node ends with its answer, its error, or a deadline", async () => {
  const [clock, answers] = [new TestClock(), [[null, NO_BYTES], [failure("NO_REPLICA")]]];
  const askNode = (_node, _topic, _content, done) => answers.length > 0 && done(...answers.shift()!);
  const ask = () => askThrough(clock, () => ({ askNode }))(1, "echo", NO_BYTES);
  assert.deepEqual([await ask(), clock.timers], [NO_BYTES, 0]);
  await assert.rejects(ask(), { code: "NO_REPLICA" });
  await assert.rejects(clock.finish(ask()), { code: "DEADLINE" });
});
