import assert from "node:assert/strict";
import { test } from "node:test";
import { Observation } from "../../../packages/server/src/observe/observation.ts";

test("a node warns once that it is not a member, and again if it was added and removed between two checks", (t) => {
  const observation = new Observation(2, {} as never, () => undefined);
  for (const part of [observation.stages, observation.leaders]) t.mock.method(part, "recordOutput", () => undefined);
  const host = { status: () => ({ faults: [] }) };
  const replica = { state: () => ({ role: "removed", damage: {} }) };
  const check = () => observation.reportStartProblems(host as never, replica as never, "ws://h:2");
  check();
  check();
  assert.equal(observation.eventCounts.get("not-a-member"), 1);
  for (const [slot, voters] of [[1], [1, 2], [1]].entries()) {
    const members = { voters: voters.map((node) => ({ node })), nonVoters: [] };
    observation.output({ membership: { slot, members }, events: [] } as never);
  }
  check();
  assert.equal(observation.eventCounts.get("not-a-member"), 2);
});
