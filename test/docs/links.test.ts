import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../runner/find.ts";
import { findBrokenLinks, pagesIn } from "./pages.ts";

/** Returns the READMEs of the folders in `parent`. */
function readmesIn(parent: string): string[] {
  const pages = readdirSync(join(ROOT, parent)).map((folder) => join(parent, folder, "README.md"));
  return pages.filter((page) => existsSync(join(ROOT, page)));
}

const OTHER_PAGES = [
  ...["README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"],
  ...["packages/log/FORMAT.md", "test/paxos/scenarios/README.md"],
  ...[".", "packages", "clients", "examples"].flatMap(readmesIn),
];

test("every link between the pages leads to a file and a heading that exist", () => {
  assert.deepEqual(findBrokenLinks(ROOT, [...pagesIn(ROOT), ...OTHER_PAGES]), []);
});

test("the index links to every page of the folder docs", () => {
  // The pages of the API have an index of their own.
  const api = readFileSync(join(ROOT, "docs/reference/api.md"), "utf8").replaceAll("(api/", "(reference/api/");
  const index = readFileSync(join(ROOT, "docs/README.md"), "utf8") + api;
  const names = pagesIn(ROOT).map((page) => page.slice("docs/".length));
  assert.deepEqual(
    names.filter((name) => name !== "README.md" && !index.includes(`(${name}`)),
    [],
  );
});
