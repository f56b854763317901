import assert from "node:assert/strict";
import { test } from "node:test";
import { refusal, scriptedEndpoints } from "./scripted-endpoints.ts";

test("a report names the state of each endpoint", () => {
  const { endpoints, refusals, link, open, fail } = scriptedEndpoints([1, 2]);
  open(1);
  open(2);
  refusals.pauseAt(link(2), refusal("OVERLOADED"));
  link(3).dial();
  fail(4);
  link(5);
  assert.deepEqual(endpoints.report(refusals), {
    code: "OVERLOADED",
    words:
      "node 1 at fake://1: answers; node 2 at fake://2: busy; fake://3: did not answer yet; " +
      "fake://4: connection reset; fake://5: not tried. Try again later.",
    detail: { answering: "1,2", silent: "fake://3,fake://4,fake://5" },
  });
});

test("the client counts as refused only if all nodes refuse it for the same reason", () => {
  for (const [ends, expected] of [
    [["DENIED", "DENIED"], "DENIED client"],
    [["DENIED", "WRONG_CLUSTER"], "NO_REPLICA undefined"],
    [["DENIED", ""], "NO_REPLICA undefined"],
    [["", ""], "NO_REPLICA undefined"],
  ]) {
    const { endpoints, refusals, fail } = scriptedEndpoints([1, 2]);
    for (const [index, code] of ends.entries()) fail(index + 1, code);
    const { code, detail } = endpoints.report(refusals);
    assert.equal(`${code} ${detail.refused}`, expected);
  }
});
