import assert from "node:assert/strict";
import { test } from "node:test";
import { FIRST_TIMELINE } from "@quorate/log";
import { TimelineFence } from "../../../packages/log/src/host/timeline-fence.ts";

test("a late announcement of an earlier timeline does not shut out a peer", () => {
  const timeline = { ...FIRST_TIMELINE, number: 1, id: 7 };
  const fence = new TimelineFence({ formation: { identity: { state: "formed", timeline } } } as never);
  const peer = { node: 2, incarnation: 20, life: 1, unit: 0, unitAtStart: 0 };
  const admits = (life: number) => fence.admits({ ...peer, life }, 1, { kind: "fetch", slotFrom: 1 });
  fence.hear(peer, { timeline } as never);
  fence.hear(peer, {} as never);
  assert.ok(admits(1));
  fence.hear({ ...peer, life: 2 }, {} as never);
  assert.ok(!admits(2));
});
