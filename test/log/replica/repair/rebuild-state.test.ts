import assert from "node:assert/strict";
import { test } from "node:test";
import { rebuildState } from "../../../../packages/log/src/replica/repair/rebuild-state.ts";
import { Folder } from "../../store/folder.ts";
import { TextImage } from "../../store/images.ts";
import { assertCases, entryOf, errorOf } from "../fakes.ts";

/** Rebuilds slot 5 of a state that lists its history. The log gives one entry at a time, or all if steps take time. */
function rebuild({
  snapshot = 3 as number | null,
  firstImage = "first" as string | null,
  slotFirst = 1,
  isWanted = true,
  readFails = false,
  logError = null,
  isLogEmpty = false,
  thrown = null as Error | null,
  stepMs = 0,
  laterSnapshot = null as number | null,
}): string {
  const history: unknown[] = [];
  let nowMs = 0;
  const endOfTurn = (run) => (history.push("|"), folder.turns.endOfTurn(run));
  const step = (_bytes, _reply, { slot, skipped }) => {
    if (thrown !== null) throw thrown;
    nowMs += stepMs;
    history.push(skipped.length > 0 ? `(${slot})` : slot);
  };
  const restore = () => ({
    push: (chunk) => history.push(chunk === firstImage ? chunk : "snapshot"),
    end: () => (assert.ok(history.length > 0), { step }),
  });
  const folder = new Folder();
  if (snapshot !== null) folder.write(snapshot, 1, new TextImage(snapshot, 1));
  if (readFails) folder.fail("open", "shortage");
  const entries = (slot, to, _bytesMax, done) => {
    if (laterSnapshot !== null) {
      folder.write(laterSnapshot, 1, new TextImage(laterSnapshot, 1));
      log.slotFirst = laterSnapshot + 1;
    }
    const length = isLogEmpty ? 0 : stepMs === 0 ? 1 : to - slot + 1;
    done(
      logError,
      Array.from({ length }, (_, index) => entryOf(slot + index)),
    );
  };
  const log = { slotFirst, entries };
  const outcomes: string[] = [];
  rebuildState(
    {
      group: 1,
      clock: { nowMs: () => nowMs, endOfTurn },
      limits: {},
      store: folder.createStore(),
      log,
    } as never,
    {
      composite: { restore },
      firstImage,
      slotTo: 5,
      skippedIn: (slot) => (slot === 4 ? [1] : []),
      isWanted: () => isWanted,
    } as never,
    (error) => outcomes.push(error?.code ?? history.join(" ")),
  );
  folder.turns.run();
  return outcomes.join();
}

test("a rebuild fails if a part is missing or unreadable, or if it is no longer wanted", () => {
  assertCases(rebuild, [
    [{ readFails: true }, "OVERLOADED"],
    [{ logError: errorOf("LOG_FAILED") }, "LOG_FAILED"],
    [{ thrown: errorOf("OUT_OF_RESOURCES") }, "OUT_OF_RESOURCES"],
    ...[{ slotFirst: 5 }, { isLogEmpty: true }, { isWanted: false }, { snapshot: null, firstImage: null }].map(
      (setup) => [setup, "LOG_CORRUPT"] as const,
    ),
  ]);
  assert.throws(() => rebuild({ thrown: new Error("a bug") }), /a bug/);
});

test("a rebuild that a newer snapshot has overtaken reports no damage", () => {
  assertCases(rebuild, [
    [{ laterSnapshot: 5 }, "OVERLOADED"],
    [{ snapshot: 6 }, "OVERLOADED"],
  ]);
});

test("a rebuild yields to the event loop between slow entries", () => {
  assert.equal(rebuild({ snapshot: null, stepMs: 6 }), "first 1 2 | 3 (4) | 5");
});
