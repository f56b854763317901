import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { createProgram } from "../../packages/cli/src/program.ts";

test("the help groups the commands under the names of the folders of their source", async () => {
  const help = (await createProgram("")).helpInformation();
  const headings = help.match(/^\w+(?=:$)/gmu)!.filter((heading) => heading !== "Options");
  const names = readdirSync(new URL("../../packages/cli/src", import.meta.url));
  const folders = names.filter((name) => !name.includes(".") && name !== "shared");
  assert.deepEqual(headings.map((heading) => heading.toLowerCase()).sort(), folders.sort());
});
