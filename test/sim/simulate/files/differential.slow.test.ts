import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { findFailure } from "quorate/sim";
import { IS_ABRIDGED } from "../../../abridged.ts";
import { avoidNativeCopy, createFiles, describeTree, programs, runProgram } from "./programs.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };

const step = (style, name, ...values) => ({ on: "path", name, style, file: 0, values });
const onFile = (name, ...values) => ({ ...step("sync", name, ...values), on: "descriptor" });
/** Cases that are rarely drawn. */
const RARE = [
  step("promise", "mkdir", "dangling/a", { recursive: true }),
  step("sync", "mkdir", "dangling/a", { recursive: true }),
  step("sync", "cp", "a", "link", {}),
  onFile("writeFile", ""),
  step("sync", "open", "dir", "r"),
  onFile("readv", [], 0),
  onFile("readv", [Buffer.alloc(0)], 0),
  step("sync", "cp", "dangling", "b", {}),
  step("sync", "cp", "b", "dangling", { force: false }),
  step("sync", "cp", "b", "dangling", { dereference: true }),
  step("sync", "cp", "b", "dangling", {}),
  step("sync", "cp", "folder-link", "new", {}),
  step("sync", "symlink", "new/", "new"),
  step("sync", "open", "new", "w+"),
  step("sync", "rm", "new/", { recursive: true, force: true }),
];

/** Returns a new folder, and the function that resets the working directory within it. */
function prepareFolder(t) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "quorate-files-")));
  const [cwd, umask] = [process.cwd(), process.umask(0o022)];
  t.after(() => {
    process.chdir(cwd);
    process.umask(umask);
    rmSync(root, { recursive: true });
  });
  function reset() {
    process.chdir(root);
    rmSync("outer", { recursive: true, force: true });
    // A link that a program has moved may lead out of the working directory.
    mkdirSync("outer/parent/work", { recursive: true });
    process.chdir("outer/parent/work");
    createFiles();
  }
  return { root, reset };
}

for (const { where, isShared, numRuns } of [
  { where: "in the overlay", isShared: false, numRuns: IS_ABRIDGED ? 30 : 100 },
  { where: "in a shared folder", isShared: true, numRuns: IS_ABRIDGED ? 8 : 25 },
]) {
  test(`a program of file operations ${where} has the results and error codes of Node`, async (t) => {
    const { root, reset } = prepareFolder(t);
    async function compare(steps) {
      reset();
      const before = describeTree("..");
      const expected = await runProgram(steps.map(avoidNativeCopy));
      reset();
      let outcomes;
      const main = async () => void (outcomes = await runProgram(steps));
      const processes = { program: { main, sharedFolders: isShared ? [root] : [] } };
      const { failure } = await findFailure({ ...CALM, processes, begin: isShared ? reset : undefined });
      assert.equal(failure, null, failure?.text);
      for (const [index, outcome] of expected.entries()) assert.deepEqual(outcomes[index], outcome);
      assert.deepEqual(describeTree(".."), isShared ? expected.at(-1) : before, "the real files");
    }
    await fc.assert(fc.property(programs, compare), { numRuns, examples: [[RARE]] });
  });
}
