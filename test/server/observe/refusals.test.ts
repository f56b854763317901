import assert from "node:assert/strict";
import { test } from "node:test";
import type { QuorateError } from "@quorate/base";
import { KEY_RESERVED, Reader } from "@quorate/machine";
import { probeRead } from "@quorate/net";
import type { NodeEvent } from "../../../packages/server/src/observe/node-event.ts";
import { Observation } from "../../../packages/server/src/observe/observation.ts";
import { RequestMetrics } from "../../../packages/server/src/observe/served-replica.ts";
import { aborting, failure, NO_BYTES, nothing } from "../../cluster/fakes.ts";
import { TestClock } from "../../test-clock.ts";

test("a reached limit is a warning, but conflicts, moved keys and cancelled reads are not", async () => {
  const clock = new TestClock();
  const events: NodeEvent[] = [];
  const observation = new Observation(1, {} as never, (event) => events.push(event));
  const errors: QuorateError[] = [aborting("changed"), KEY_RESERVED, failure("WRONG_GROUP"), failure("OVERLOADED")];
  for (const error of errors) {
    const replica = { read: (_level, _revision, _machine, _query, done) => done(error) };
    observation.requests.observe(replica as never, null).read("stale", 0, "kv", NO_BYTES, nothing);
  }
  const [cancelled, reader] = [new Uint8Array(0), new Reader("gone")];
  reader.waitFor(cancelled);
  reader.giveUp();
  const dropping = { read: (_level, _revision, _machine, _query, done) => done(failure("DEADLINE")) };
  observation.requests.observe(dropping as never, null).read("stale", 0, "kv", cancelled, nothing);
  observation.start({
    clock,
    host: { status: () => ({ diskFull: false, differences: [], faults: [] }) },
    transport: { status: () => [] },
    replica: () => null,
    counters: () => ({}),
    certificateEndsMs: () => null,
  } as never);
  await clock.pass(1_000);
  observation.stop();
  assert.deepEqual(events, [{ kind: "refused", reason: "OVERLOADED", count: 1 }]);
});

test("a client's read of an unknown machine counts as a refusal, but the node's probe for a leader does not", () => {
  const metrics = new RequestMetrics();
  const replica = { read: (_level, _revision, _machine, _query, done) => done(failure("UNKNOWN_MACHINE")) };
  const served = metrics.observe(replica as never, null);
  const answers = [];
  probeRead(served, (error) => answers.push(error));
  assert.deepEqual(answers, [null]);
  served.read("linearizable", 0, "missing", NO_BYTES, nothing);
  assert.deepEqual([...metrics.refused], [["UNKNOWN_MACHINE", 1]]);
  assert.equal(metrics.reads, 1);
});
