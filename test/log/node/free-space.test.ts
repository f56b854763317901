import assert from "node:assert/strict";
import childProcess from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { FreeSpace } from "../../../packages/log/src/node/free-space.ts";
import { errno, replace } from "./system.ts";

const MIB = 1 << 20;
const DF = "Filesystem 1024-blocks Used Available Capacity Mounted on\nmy share 4000 3000 400 89% /data\n";

for (const { what, sizes, df = DF, blockBytes, dfRuns } of [
  { what: "a usual disk", sizes: { bsize: 4096 }, blockBytes: 4096, dfRuns: 0 },
  { what: "virtiofs", sizes: { bsize: MIB, frsize: 4096 }, blockBytes: 4096, dfRuns: 0 },
  { what: "virtiofs on Node.js 26.0", sizes: { bsize: MIB }, blockBytes: 4096, dfRuns: 1 },
  { what: "large blocks, without df", sizes: { bsize: MIB }, df: "", blockBytes: MIB, dfRuns: 1 },
])
  test(`the free space is the available blocks: ${what}`, async (t) => {
    let runs = 0;
    replace(t, fs, "statfs", (_path, done) => done(null, { blocks: 1_000, bfree: 250, bavail: 100, ...sizes }));
    replace(t, childProcess, "execFile", (_file, _words, _options, done) => {
      runs++;
      done(df === "" ? errno("ENOENT") : null, df);
    });
    const space = new FreeSpace();
    const measure = () => new Promise((done) => space.measure("/data", done));
    assert.deepEqual([await measure(), await measure()], [100 * blockBytes, 100 * blockBytes]);
    assert.equal(runs, dfRuns);
  });
