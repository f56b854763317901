import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/machine";
import { GroupMaps } from "../../packages/client/src/groups/group-maps.ts";

test("a machine that the main group lacks is unknown only if a node has answered that it has no map", async () => {
  const refuse = (code) => () => Promise.reject(new QuorateError(code, "not-applied", code));
  for (const [askForMap, code] of [
    [refuse("NO_REPLICA"), "NO_REPLICA"],
    [refuse("NOT_FORMED"), "NOT_FORMED"],
    [refuse("BAD_COMMAND"), "UNKNOWN_MACHINE"],
    [() => Promise.resolve(new Uint8Array(0)), "UNKNOWN_MACHINE"],
  ] as const) {
    const timers: (() => void)[] = [];
    const after = (_ms: number, run: () => void) => (timers.push(run), () => undefined);
    const clock = { after, nowMs: () => 0, wallMs: () => 0, endOfTurn: queueMicrotask };
    const maps = new GroupMaps({ clock, timeoutMs: 100, askForMap, queryMainGroup: refuse("UNKNOWN_MACHINE") });
    const waiting = maps.wait("rooms", -1, {});
    await new Promise(setImmediate);
    timers[0]!();
    await assert.rejects(waiting, { code });
  }
});
