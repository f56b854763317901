import assert from "node:assert/strict";
import { test } from "node:test";
import { findSources } from "@quorate/cluster";
import { nodeReportCodec } from "@quorate/placement";
import { pause } from "@quorate/client";
import { failure, nodeReportOf } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

test("a backup that meets an election waits for the new leader, and not for a silent node", async () => {
  const [clock, electedMs, timeoutMs] = [new TestClock(), 600, 10_000];
  const client = {
    endpoints: () => ["leader", "silent"].map((endpoint) => ({ endpoint })),
    async askNode(endpoint, _topic, _content, options) {
      if (endpoint === "leader")
        return nodeReportCodec.encode(nodeReportOf(1, [{ role: clock.nowMs() < electedMs ? "follower" : "leader" }]));
      await pause(clock, options.timeoutMs, options.signal);
      throw failure("DEADLINE");
    },
  };
  const sources = await clock.finish(findSources({ client } as never, clock, [1], timeoutMs));
  assert.deepEqual([[...sources.keys()], sources.get("leader")!.groups[0]!.role], [["leader"], "leader"]);
  assert.ok(clock.nowMs() < timeoutMs / 4);
});
