import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { IS_ABRIDGED } from "../abridged.ts";
import { compile } from "./programs.ts";
import {
  type Commit,
  isSince,
  packageOf,
  RECENT_RELEASES,
  RELEASES,
  ROOT,
  SIXTH_RELEASE,
  withoutHistory,
} from "./releases.ts";
import { exportedTypes } from "./surface.ts";

/** The required members that 0.6.0 has added. Its programs use them, so they cannot become optional. */
const ADDED_AFTER: Partial<Record<Commit, Record<string, readonly string[]>>> = {
  [SIXTH_RELEASE]: { QuorateNode: ["seed"], Quorate: ["seed"], LogInTransaction: ["appendAtCommit"] },
};

/** Ignores the types of members, which `surface.txt` pins, and symbols, which differ between two packages. */
const MEMBERS = "type Members<T> = T extends object ? { [Key in keyof T as Key & string]: any } : T;";

/** Returns a program that gives each present type a value with only the members that the release required. */
function implementEachType(commit: Commit): string {
  const lines = exportedTypes(packageOf(commit)).map(({ entry, name, parameters }) => {
    const type = parameters === 0 ? name : `${name}<${Array(parameters).fill("any").join()}>`;
    const added = (ADDED_AFTER[commit]?.[name] ?? []).map((member) => ` & { ${member}: any }`).join("");
    return `(old: Members<import("released${entry}").${type}>${added}): Members<import("quorate${entry}").${type}> => old;`;
  });
  assert.ok(lines.length > 0);
  return [MEMBERS, ...lines].join("\n");
}

for (const commit of IS_ABRIDGED ? RECENT_RELEASES : RELEASES.filter((each) => isSince(SIXTH_RELEASE, each))) {
  const skip = withoutHistory(commit);

  test(`the implementations for ${commit} compile against that release and this one`, { skip }, () => {
    const source = readFileSync(join(ROOT, `test/compat/implementations/${commit}.mts`), "utf8");
    for (const quorate of [packageOf(commit), ROOT])
      assert.deepEqual(compile({ [`${commit}.mts`]: source }, { quorate }), [0, ""]);
  });

  test(`no exported type of ${commit} has a new required member`, { skip }, () => {
    const libraries = { quorate: ROOT, released: packageOf(commit) };
    assert.deepEqual(compile({ "members.mts": implementEachType(commit) }, libraries), [0, ""]);
  });
}
