import assert from "node:assert/strict";
import { test } from "node:test";
import { IS_ABRIDGED } from "../abridged.ts";
import { EXPECTATIONS } from "./manuals/expectations.ts";
import { identify, type Program, readPrograms } from "./manuals/programs.ts";
import { Project } from "./manuals/project.ts";
import { LAST_RELEASE, withoutHistory } from "./releases.ts";

/**
 * Other tests run the examples on these pages of this checkout, in each run or before a release, and check what they
 * print. The examples of a line depend on what the others of that line store, and on nothing else.
 */
const PAGES_OF_OTHER_TESTS = [
  ["README"],
  ["guide/actors"],
  ["guide/applications", "guide/deploys", "guide/effects", "guide/queues", "guide/tables", "guide/transactions"],
  ["guide/changing-your-machine"],
  ["guide/client", "guide/keys", "guide/locks", "reference/locks"],
  ["guide/databases"],
  ["guide/embedding"],
  ["guide/job-queue"],
  ["guide/keyspaces"],
  ["guide/large-states", "reference/hand-written-machines", "reference/named-commands", "reference/persistent-map"],
  ["guide/leader-election"],
  ["guide/live-config"],
  ["guide/local-reads"],
  ["guide/logs", "guide/stores"],
  ["guide/long-searches"],
  ["guide/once-per"],
  ["guide/processes"],
  ["guide/rate-limiter"],
  ["guide/registers"],
  ["guide/service-discovery"],
  ["guide/simulate"],
  ["guide/simulated-files"],
  ["guide/sqlite", "reference/sqlite"],
  ["guide/sqlite-backups"],
  ["guide/sqlite-orms"],
  ["guide/testing-your-machine"],
  ["guide/web-services"],
  ["guide/your-own-machine"],
  ["low-level/dates-and-effects"],
  ["low-level/keyed"],
  ["low-level/own-transport-and-storage"],
  ["low-level/paxos-engine"],
  ["low-level/transactions"],
  ["operating/application"],
];

function pageOf({ name }: Program): string {
  return name.split(" ")[0]!;
}

/** The examples on the other pages of the API repeat those of the guides, and `test/docs` compiles them all. */
const CORE_API_PAGES = ["reference/api/keys", "reference/api/lite", "reference/api/locks", "reference/api/machines"];

/** Returns the pages of the last release that an abridged run leaves out. A page whose examples have changed always runs. */
function findRepeatedPages(released: readonly Program[]): readonly string[] {
  const present = readPrograms(null);
  const examplesOn = (page: string, programs: readonly Program[]): string =>
    JSON.stringify(programs.filter((each) => pageOf(each) === page).map((each) => [identify(each), each.prints]));
  const isUnchanged = (page: string): boolean => examplesOn(page, released) === examplesOn(page, present);
  const apiPages = [...new Set(released.map(pageOf))].filter(
    (page) => page.startsWith("reference/api/") && !CORE_API_PAGES.includes(page),
  );
  return [...PAGES_OF_OTHER_TESTS.filter((pages) => pages.every(isUnchanged)).flat(), ...apiPages.filter(isUnchanged)];
}

test(
  `the examples in the manual of ${LAST_RELEASE} work with this release`,
  { skip: withoutHistory(LAST_RELEASE) },
  async (t) => {
    const programs = readPrograms(LAST_RELEASE);
    const skippedPages = IS_ABRIDGED ? findRepeatedPages(programs) : [];
    const named = Object.keys(EXPECTATIONS).map(
      (name) => programs.find((program) => program.name === name) ?? assert.fail(`there is no example ${name}`),
    );
    const project = new Project(t, programs);
    for (const program of new Set([...named, ...programs])) {
      const expected = EXPECTATIONS[program.name] ?? {};
      if (skippedPages.includes(pageOf(program)) || (IS_ABRIDGED && expected.isLong)) continue;
      await t.test(program.name, { skip: expected.skip ?? false }, () => project.check(program, expected));
    }
  },
);
