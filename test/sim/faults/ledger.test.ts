import assert from "node:assert/strict";
import { test } from "node:test";
import { Ledger } from "../../../sim/src/faults/ledger.ts";
import { VirtualWorld } from "../../../sim/src/world/virtual-world.ts";

test("each fault is undone once: in time, early, or with the others of its cause", async () => {
  const world = new VirtualWorld();
  const ledger = new Ledger(world.time);
  const undone = [];
  const begin = (name, ms, cause) => ledger.keepActive(ms, () => undone.push(`${name} at ${world.nowMs}`), cause);
  begin("brief", 10, "scheduled");
  begin("endless", Infinity, "scheduled");
  begin("aimed", 50, "aimed");
  begin("cut short", 30, "aimed")();
  await world.sleep(20);
  ledger.endAll("scheduled");
  await world.sleep(100);
  assert.deepEqual(undone, ["cut short at 0", "brief at 10", "endless at 20", "aimed at 50"]);
  assert.equal(ledger.hasActiveFaults, false);
});

for (const cause of ["scheduled", "aimed"]) {
  test(`the invariants may begin during a scripted fault, but not during one that is ${cause}`, () => {
    const ledger = new Ledger(new VirtualWorld().time);
    ledger.keepActive(Infinity, undefined, "scripted");
    ledger.assertCalm();
    ledger.keepActive(Infinity, undefined, cause);
    assert.throws(() => ledger.assertCalm(), /only scripted faults are active/u);
  });
}
