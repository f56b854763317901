import assert from "node:assert/strict";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { findNeeds, flagsOf, rememberNeeds } from "../../../../packages/cli/src/start/up/up-needs.ts";
import { exampleFolder } from "../../../docs/run-examples.ts";

test("up adds what earlier starts had, and takes each machine from the file that was named last", async () => {
  await using folder = exampleFolder();
  await using moved = exampleFolder();
  let project = folder.path;
  const file = (name: string, machine: string): string => {
    const source = `import { fromReducer } from "quorate";
      export default fromReducer({ name: "${machine}", version: 1, initial: 0, apply: () => [0, 0] });`;
    writeFileSync(join(project, name), source);
    return join(project, name);
  };
  const up = async (flags: object): Promise<string> => {
    const needs = await findNeeds(project, { allowDeploy: false, actors: false, machine: [], ...flags });
    await rememberNeeds(project, needs);
    return flagsOf(project, needs)
      .join(" ")
      .replaceAll(`--machine=${relative(".", project)}/`, "");
  };

  assert.equal(await up({ app: "app.ts" }), "--allow-deploy");
  assert.equal(await up({ machine: [file("a.mjs", "a")], actors: true }), "a.mjs --actors --allow-deploy");
  assert.equal(await up({ machine: [file("b.mjs", "b")] }), "b.mjs a.mjs --actors --allow-deploy");
  assert.equal(await up({ machine: [file("a2.mjs", "a")] }), "a2.mjs b.mjs --actors --allow-deploy");
  project = join(moved.path, "project");
  renameSync(folder.path, project);
  rmSync(join(project, "b.mjs"));
  assert.equal(await up({}), "a2.mjs --actors --allow-deploy");
});
