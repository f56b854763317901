import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LIMIT_TABLE } from "@quorate/base";
import { ROOT } from "../runner/find.ts";

const NAMES = Object.values(LIMIT_TABLE).flatMap((rows) => Object.keys(rows));
/** Options of the client that have the name of a limit. */
const NAMESAKES: Readonly<Record<string, readonly string[]>> = { "docs/guide/queues.md": ["retryMs"] };

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8");
const listRows = (text: string): string[] => Array.from(text.matchAll(/^\| `(\w+)` \|/gmu), ([, name]) => name!).sort();

/** The notes on upgrades name each limit whose behaviour has changed, so they do not count. */
function listGuidesAndRunbooks(): string[] {
  const files = ["docs/guide", "docs/operating", "deploy"].flatMap((folder) =>
    readdirSync(join(ROOT, folder)).map((name) => `${folder}/${name}`),
  );
  return ["README.md", ...files].filter((file) => !/\.(?:png|svg)$|\/upgrading\.md$/u.test(file));
}

test("the page on limits lists apart, for experts, exactly those that no guide or runbook names", () => {
  const needed = new Set(
    listGuidesAndRunbooks().flatMap((file) =>
      read(file)
        .split(/\W+/u)
        .filter((word) => NAMES.includes(word) && NAMESAKES[file]?.includes(word) !== true),
    ),
  );
  const [common, forExperts] = read("docs/reference/limits.md").split("\n## Settings for experts\n");
  assert.deepEqual(listRows(common!), [...needed].sort(), "set isCommon in limit-table.ts, and run npm run docs");
  assert.deepEqual(listRows(forExperts!), NAMES.filter((name) => !needed.has(name)).sort());
});
