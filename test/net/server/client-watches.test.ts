import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientWatches } from "../../../packages/net/src/server/client-watches.ts";
import { FakeClock } from "../../client/fake-clock.ts";
import { frameOf, ignore, PromptReplica } from "../scripted-socket.ts";

test("each watch with events gets one pull in a turn, and the connection asks for turns only while one is ready", () => {
  const replica = new PromptReplica();
  const written = [];
  let requestedTurns = 0;
  const port = {
    limits: { pullBytes: 1, watchHighWaterBytes: 100 },
    clock: new FakeClock(),
    watchPuller: { add: () => (requestedTurns += 1) },
  };
  const watches = new ClientWatches(port, { queuedBytes: 0, write: ({ id }) => written.push(id) }, ignore);
  for (const id of [1, 2]) watches.start(frameOf("watch", id), replica);
  for (const { events } of replica.watchers) events.push(...Array.from({ length: 5 }, () => new Uint8Array(9)));
  assert.deepEqual([watches.pull(), written], [40, [1, 1, 2, 2]]);
  const asksForTurn = () => ((requestedTurns = 0), watches.resume(), requestedTurns > 0);
  assert.ok(asksForTurn());
  watches.closeAll();
  assert.deepEqual([asksForTurn(), watches.count], [false, 0]);
});
