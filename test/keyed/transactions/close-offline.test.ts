import assert from "node:assert/strict";
import { test } from "node:test";
import { closeOffline } from "@quorate/keyed";
import { Group } from "../../machine/keyed-group.ts";

const LOSS = { lastRevision: 1, mayLackEntries: true };

test("rule 44: a stopped group is closed, each time anew", () => {
  const group = new Group();
  for (let count = 0; count < 2; count++) {
    closeOffline(group.composite, LOSS);
    assert.deepEqual(group.status().closing, { ...LOSS, at: group.revision, mayLackReceipts: true });
  }
});

test("a group that does not know the command yet is not left open in silence", () => {
  const { composite } = new Group({ versions: { session: 2, "quorate.ranges": 1 } });
  assert.throws(() => closeOffline(composite, LOSS), { code: "NOT_ACTIVE" });
});
