import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs, { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { createDescriptorReserve } from "@quorate/log/node";
import { errno, replace } from "./system.ts";

const root = mkdtempSync(join(tmpdir(), "quorate-reserve-"));
after(() => rmSync(root, { recursive: true, force: true }));

const hasLimits = spawnSync("prlimit", ["--version"]).status === 0;

test(
  "the log goes on in new files when all other descriptors are taken",
  { skip: hasLimits ? false : "there is no program prlimit" },
  () => {
    const program = fileURLToPath(new URL("starved.ts", import.meta.url));
    const node = [process.execPath, ...process.execArgv, program, root];
    const { status, stdout, stderr } = spawnSync("prlimit", ["--nofile=256:256", ...node], { encoding: "utf8" });
    assert.equal(stdout, "made 5 files; the reserve is in use\n", stderr);
    assert.equal(status, 0);
    assert.deepEqual(readdirSync(join(root, "wal")), ["0", "1", "2", "3", "4", "first"]);
  },
);

test("a reserve holds 32 descriptors, gives them up one by one, and takes them back until it is closed", (t) => {
  let [open, limit] = [0, 100];
  replace(t, fs, "openSync", () => {
    if (open === limit) throw errno("EMFILE");
    return ++open;
  });
  replace(t, fs, "closeSync", () => open--);
  const reserve = createDescriptorReserve();
  assert.deepEqual([open, reserve.release(), open], [32, true, 31]);
  limit = 31;
  assert.equal(reserve.refill(), false);
  limit = 100;
  assert.deepEqual([reserve.refill(), open], [true, 32]);
  reserve.close();
  reserve.refill();
  assert.deepEqual([open, reserve.release(), open], [0, false, 0]);
});
