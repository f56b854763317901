import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createReadOnlyNodeDisk } from "@quorate/log/node";
import { ended, errno, replace, temporaryFolder } from "./system.ts";

test("a path that is no folder is a wrong option, and a folder that cannot be listed is a failure", async (t) => {
  const folder = temporaryFolder(t);
  fs.writeFileSync(join(folder, "file"), "");
  const claim = (path) => ended((done) => createReadOnlyNodeDisk(join(folder, path)).claim(done));
  for (const path of ["missing", "file"]) await assert.rejects(claim(path), { code: "BAD_OPTION" });
  const restore = replace(t, fs, "readdirSync", () => {
    throw errno("EIO");
  });
  await assert.rejects(claim("").finally(restore), { code: "LOG_FAILED" });
});
