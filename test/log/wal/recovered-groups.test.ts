import assert from "node:assert/strict";
import { test } from "node:test";
import { RecordType } from "../../../packages/log/src/wal/format.ts";
import { RecoveredGroups } from "../../../packages/log/src/wal/recovered-groups.ts";
import { accepted, promised } from "./logs.ts";

const summary = { promised: 0, promisedLost: false, slotLast: 0 };
const found = (group, record) => ({ group, record, summary, moved: false, offset: 0 });
const unit = (content) => ({ found: [], lost: [], mayMissMore: false, damage: [], ...content });

test("a group that first appears after an unknown loss shares it, unless that is its birth, readable or not", () => {
  const groups = new RecoveredGroups(() => 0);
  groups.noteUnreadableBytes({}, 64);
  const lost = [
    { group: 3, type: RecordType.chosen, summary },
    { group: 4, type: RecordType.born, summary },
  ];
  groups.add({ number: 1 }, 1, unit({ found: [found(1, promised(5)), found(2, { kind: "born" })], lost }));
  assert.deepEqual(
    Array.from(groups.finish(0).parts.values(), ({ facts }) => facts.mustRecordLoss),
    [true, false, true, false],
  );
});

test("a later record with an older vote, such as a copy, does not replace the newer vote", () => {
  const groups = new RecoveredGroups(() => 0);
  groups.add({ number: 1 }, 1, unit({ found: [found(1, accepted(1, 6))] }));
  groups.add({ number: 2 }, 2, unit({ found: [found(1, accepted(1, 5))] }));
  const { ballot, segment } = groups.finish(0).parts.get(1).index.get(1);
  assert.deepEqual([ballot, segment], [6, 1]);
});
