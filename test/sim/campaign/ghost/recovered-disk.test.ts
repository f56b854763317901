/** Checks that the simulator judges a restarted node by what is on its disk after recovery, which may mend a torn write. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FileReader } from "../../../../sim/src/world/state/disk-reader.ts";
import { B1, entryOf, Scene } from "../invariants/scene.ts";

for (const isRebuilt of [true, false]) {
  test(`a vote of a torn write ${isRebuilt ? "counts if" : "does not count unless"} recovery has rebuilt it on the disk`, (t) => {
    const scene = new Scene();
    const entry = entryOf(1, B1);
    const vote = { kind: "accepted", entry } as const;
    const intact: object[] = [{ record: { kind: "promised", ballot: B1 }, moved: false }];
    t.mock.method(FileReader.prototype, "logOf", () => [{ intact, damaged: [] }]);
    scene.leads(1, B1, 2, 3);
    scene.accepts(1, [entry]);
    scene.outputs(2, { records: [vote] });
    scene.ghost.powerLost(2);
    scene.ghost.processStarted(2);

    if (isRebuilt) intact.push({ record: vote, moved: false });
    scene.begins(2, { promised: B1, accepted: [entry] }, 4);
    scene.says(2, { kind: "accepted", ballot: B1, acceptedTo: 1, chosenTo: 0 });
    assert.equal(scene.found.includes("A2"), !isRebuilt, scene.witnesses.join("\n"));
  });
}
