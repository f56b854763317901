import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { endpointOf, NO_BYTES, scriptedClient, track } from "./scripted-nodes.ts";

test("a second node is dialled if the first does not answer, however the end of the wait is rounded", async () => {
  const limits = { ...CLIENT_LIMITS, hedgeMs: 5 };
  // Times from 1024 on have one bit less for their fraction.
  for (const startMs of [1020.1, 1020.2, 1020.3, 1020.4, 1020.6, 1020.7, 1020.8, 1020.9]) {
    const { nodes, clock, client } = scriptedClient({ endpoints: [1, 2].map(endpointOf), limits });
    await clock.pass(startMs);
    track(client.read("kv", NO_BYTES));
    await clock.pass(limits.hedgeMs + 2);
    assert.equal(nodes.dialled.length, 2, `after a dial at ${startMs} ms`);
  }
});
