import assert from "node:assert/strict";
import { test } from "node:test";
import { EXPECTATIONS } from "./manuals/expectations.ts";
import { identify, readPrograms } from "./manuals/programs.ts";
import { Project } from "./manuals/project.ts";
import { RELEASES, withoutHistory } from "./releases.ts";

/** A program that several releases have runs once. */
const seen = new Set<string>();

for (const commit of RELEASES.toReversed()) {
  test(
    `the examples in the manual of ${commit} work with this release`,
    { skip: withoutHistory(commit) },
    async (t) => {
      const expectations = EXPECTATIONS[commit] ?? {};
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
