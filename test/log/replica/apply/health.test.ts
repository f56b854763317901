import assert from "node:assert/strict";
import { test } from "node:test";
import { Health } from "../../../../packages/log/src/replica/apply/health.ts";
import { errorOf, failureOf } from "../fakes.ts";

const EVENTS = {
  fail: (health: Health) => health.stepStopped(failureOf(1)),
  miss: (health: Health) => health.stepStopped(null),
  apply: (health: Health) => health.entryApplied(),
  diverge: (health: Health) => health.diverged({} as never),
  damage: (health: Health) => health.damaged(errorOf("LOG_CORRUPT")),
  rebuild: (health: Health) => health.rebuilt(),
  install: (health: Health) => health.snapshotInstalled(),
};

function after(events: string): string {
  const health = new Health();
  for (const event of events.split(" ")) EVENTS[event](health);
  return `${health.state.kind}${health.isTorn ? ", torn" : ""}`;
}

test("each fault ends only by what repairs it", () => {
  for (const [events, expected] of Object.entries({
    fail: "failed, torn",
    "fail rebuild": "failed",
    "fail apply": "well",
    "fail install": "well",
    "fail diverge apply": "diverged",
    "diverge rebuild": "diverged",
    "diverge install": "well",
    "damage miss": "damaged, torn",
    "damage fail": "damaged, torn",
    "damage apply": "damaged",
    "fail damage rebuild": "well",
    "damage miss install": "well",
  }))
    assert.equal(after(events), expected, events);
});

test("a broken replica gets no second reason", () => {
  for (const events of ["diverge damage", "damage diverge"]) assert.throws(() => after(events), /does not become/);
});
