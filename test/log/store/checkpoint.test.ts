import assert from "node:assert/strict";
import { test } from "node:test";
import { takeCheckpoint } from "../../../packages/log/src/store/checkpoint.ts";
import { Calls } from "../replica/fakes.ts";
import { Folder } from "./folder.ts";
import { head, TextImage } from "./images.ts";

test("the log is trimmed only after its snapshot is durable", () => {
  const [folder, calls] = [new Folder(), new Calls()];
  const stores = { snapshots: folder.snapshots, log: { trim: calls.of("trim") } };
  const take = (slot: number): void =>
    folder.turns.finish<void>((done) => takeCheckpoint(stores, head(slot), new TextImage(slot, 10), done));
  take(4);
  folder.fail("sync");
  assert.throws(() => take(5), { code: "LOG_FAILED" });
  assert.deepEqual(calls.take(), ["trim 4"]);
});
