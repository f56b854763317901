import assert from "node:assert/strict";
import { test } from "node:test";
import { type Commit, RELEASES, withoutHistory } from "../releases.ts";
import { EXPECTATIONS } from "./expectations.ts";
import { identify, type Program, readPrograms } from "./programs.ts";
import { Project } from "./project.ts";

/**
 * `test/docs` runs all examples on these pages of this checkout, and checks what they print. They take long, and the
 * examples of other pages do not depend on what they store.
 */
const PAGES_OF_DOCS_TESTS = [
  "low-level/changing-your-machine",
  "low-level/dates-and-effects",
  "low-level/own-transport-and-storage",
  "low-level/testing-your-machine",
  "low-level/transactions",
];

function pageOf({ name }: Program): string {
  return name.split(" ")[0]!;
}

/** Returns those of `PAGES_OF_DOCS_TESTS` whose examples have not changed since a release. */
function findUnchangedPages(commit: Commit): readonly string[] {
  const [released, present] = [readPrograms(commit), readPrograms(null)];
  const examplesOn = (page: string, programs: readonly Program[]): string =>
    JSON.stringify(programs.filter((each) => pageOf(each) === page).map((each) => [identify(each), each.prints]));
  return PAGES_OF_DOCS_TESTS.filter((page) => examplesOn(page, released) === examplesOn(page, present));
}

/** Runs the examples in the manual of a release, except those that a later one has too, or that `test/docs` runs. */
export function testManual(commit: Commit): void {
  test(
    `the examples in the manual of ${commit} work with this release`,
    { skip: withoutHistory(commit) },
    async (t) => {
      const expectations = EXPECTATIONS[commit] ?? {};
      const later = RELEASES.slice(RELEASES.indexOf(commit) + 1);
      const seen = new Set(later.flatMap((each) => readPrograms(each).map(identify)));
      const programs = readPrograms(commit).filter((program) => {
        const identity = identify(program);
        return !seen.has(identity) && seen.add(identity);
      });
      const named = Object.keys(expectations).map(
        (name) => programs.find((program) => program.name === name) ?? assert.fail(`${name} is no example of its own`),
      );
      const project = new Project(t, programs);
      const unchanged = findUnchangedPages(commit);
      for (const program of new Set([...named, ...programs])) {
        if (unchanged.includes(pageOf(program))) continue;
        await t.test(program.name, () => project.check(program, expectations[program.name] ?? {}));
      }
    },
  );
}
