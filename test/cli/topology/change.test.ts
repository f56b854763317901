import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { passingRefusal } from "@quorate/cluster";
import { freePorts } from "quorate";
import { withChange } from "../../../packages/cli/src/topology/change.ts";

test("--timeout ends a change whose steps have no limit, and says where to look", async () => {
  const endpoints = (await freePorts(1)).map((port) => `ws://127.0.0.1:${port}`);
  await assert.rejects(
    withChange({ json: false, endpoints, timeout: 1 }, "range list", () => new Promise(() => undefined)),
    { code: "DEADLINE", outcome: "unknown", message: /See: quorate range list$/ },
  );
});

test("with --timeout, a change is repeated after a refusal that may pass, and after no other", async () => {
  const endpoints = (await freePorts(1)).map((port) => `ws://127.0.0.1:${port}`);
  const refusal = new QuorateError("BAD_OPTION", "node 3 does not answer", { outcome: "not-applied" });
  for (const { limit, error, expected } of [
    { limit: { timeout: 60_000 }, error: passingRefusal(refusal), expected: "done" },
    { limit: { timeout: 60_000 }, error: refusal, expected: "BAD_OPTION" },
    { limit: {}, error: passingRefusal(refusal), expected: "BAD_OPTION" },
  ]) {
    let tries = 0;
    const work = () => (++tries === 1 ? Promise.reject(error) : Promise.resolve("done"));
    const outcome = await withChange({ json: false, endpoints, ...limit }, "", work).catch(({ code }) => code);
    assert.equal(outcome, expected);
  }
});
