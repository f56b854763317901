import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { FIRST_TIMELINE } from "@quorate/log";
import { encodeIdentity } from "../../../packages/log/src/host/identity.ts";
import { saveFolders } from "../../../packages/server/src/snapshot/save-folders.ts";

test("folders of both sides of a failover are not merged", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "quorate-timelines-"));
  t.after(() => rmSync(root, { recursive: true }));
  const members = [1, 2].map((node) => ({ node, incarnation: node }));
  const sides = [
    { state: "superseded" },
    { state: "formed", timeline: { ...FIRST_TIMELINE, number: 1, id: 7 } },
  ] as const;
  const data = sides.map((side, index) => {
    const folder = join(root, String(index));
    for (const name of ["wal", "snapshot"]) mkdirSync(join(folder, name), { recursive: true });
    writeFileSync(join(folder, "identity"), encodeIdentity({ cluster: "c", members, ...members[index]!, ...side }));
    return folder;
  });
  await assert.rejects(saveFolders({ data, file: join(root, "saved") }), {
    code: "BAD_OPTION",
    message: /different timelines/u,
  });
});
