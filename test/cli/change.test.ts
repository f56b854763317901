import assert from "node:assert/strict";
import { test } from "node:test";
import { freePorts } from "quorate";
import { withChange } from "../../packages/cli/src/change.ts";

test("--timeout ends a change whose steps have no limit, and says where to look", async () => {
  const endpoints = (await freePorts(1)).map((port) => `ws://127.0.0.1:${port}`);
  await assert.rejects(
    withChange({ json: false, endpoints, timeout: 1 }, "range list", () => new Promise(() => undefined)),
    { code: "DEADLINE", outcome: "unknown", message: /See: quorate range list$/ },
  );
});
