import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { folderInUse } from "../../packages/log/src/disk/disk-errors.ts";
import { noLeader, superseded, unreadableImage } from "../../packages/log/src/errors.ts";

test("an error names the node or process to turn to, if that is known, and says whether to retry", () => {
  assert.match(noLeader(1, 3, "unknown", null).message, /ask node 3 \(it may still be applied/);
  assert.match(noLeader(1, 0, "not-applied", null).message, /ask another node \(nothing was applied/);
  assert.match(superseded(1, 4, 2).message, /node 4 is in timeline 2/);
  assert.match(superseded(1, 0, 2).message, /its data folder says so/);
  assert.match(folderInUse("data", 77, "box").message, /process 77 on box/);
  assert.match(folderInUse("data", 0).message, /another process/);
});

test("an unreadable image is blamed on the machines, unless Quorate has named another cause", () => {
  const newer = new QuorateError("LOG_NEWER", "version 9", { outcome: "not-applied" });
  assert.equal(unreadableImage(1, 5, newer), newer);
  const foreign = Object.assign(new Error("from a user's machine"), { code: "BAD_OPTION" });
  for (const cause of [new QuorateError("LOG_CORRUPT", "nonsense", { outcome: "not-applied" }), foreign])
    assert.equal(unreadableImage(1, 5, cause).code, "MACHINE_FAULT");
});
