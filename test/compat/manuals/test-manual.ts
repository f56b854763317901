import assert from "node:assert/strict";
import { test } from "node:test";
import { type Commit, RELEASES, withoutHistory } from "../releases.ts";
import { EXPECTATIONS } from "./expectations.ts";
import { identify, readPrograms } from "./programs.ts";
import { Project } from "./project.ts";

/** Runs the examples in the manual of a release, except those that a later one has too. */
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
      for (const program of new Set([...named, ...programs]))
        await t.test(program.name, () => project.check(program, expectations[program.name] ?? {}));
    },
  );
}
