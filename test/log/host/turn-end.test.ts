import assert from "node:assert/strict";
import { test } from "node:test";
import { TurnEnd } from "../../../packages/log/src/host/turn-end.ts";

test("a write starts at the end of the host's turn, and otherwise at the end of that of the event loop", () => {
  const later: (() => void)[] = [];
  const started: string[] = [];
  const turnEnd = new TurnEnd({ endOfTurn: (run) => void later.push(run) });
  const schedule = (name: string): void => turnEnd.schedule(() => started.push(name));
  schedule("before");
  turnEnd.isInTurn = true;
  schedule("within");
  schedule("second");
  assert.deepEqual(started, []);
  turnEnd.end();
  schedule("after");
  turnEnd.isInTurn = true;
  turnEnd.end();
  assert.deepEqual(started, ["within"]);
  for (const run of later) run();
  assert.deepEqual(started, ["within", "before", "second", "after"]);
});
