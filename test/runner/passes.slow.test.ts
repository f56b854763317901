import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { test, type TestContext } from "node:test";
import { Passes } from "./passes.ts";

// In two parts, because the runner replaces this text in each module that it bundles.
const HERE = ["import", "meta.url"].join(".");
const PROJECT = {
  ".gitignore": "dist\nnode_modules\n",
  "docs/page.md": "",
  "docs/other.md": "",
  "dist/index.js": "",
  "node_modules/.package-lock.json": "",
  "packages/a/a.ts": `import "./deep.ts";`,
  "packages/a/deep.ts": `console.log(process.env["RUNS"]);`,
  "packages/b/b.ts": "",
  "test/run.ts": "",
  "test/unit.test.ts": `import "../packages/a/a.ts";`,
  "test/built.test.ts": `import "quorate";`,
  "test/process.test.ts": `import "node:child_process";`,
  "test/page.test.ts": `new URL("../docs/page.md", ${HERE});`,
  "test/pages.test.ts": `new URL(\`../docs/\${name}\`, ${HERE});`,
  "test/anywhere.test.ts": `new URL(name, ${HERE});`,
};
const ALL = ["anywhere", "built", "page", "pages", "process", "unit"];

function createProject(t: TestContext, files: Record<string, string> = PROJECT) {
  const root = mkdtempSync(join(tmpdir(), "quorate-passes-"));
  t.after(() => rmSync(root, { recursive: true }));
  const append = (file: string, text = "\n") => {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    appendFileSync(join(root, file), text);
  };
  for (const [file, text] of Object.entries(files)) append(file, text);
  execFileSync("git", ["init", "--quiet"], { cwd: root });
  const tests = Object.keys(files).flatMap((file) => (file.endsWith(".test.ts") ? [join(root, file)] : []));
  const open = (environment = {}) => Passes.open(root, tests, environment);
  const listDue = async (environment = {}) => {
    const passes = await open(environment);
    const due = tests.filter((file) => !passes.hasPassed(file));
    return due.map((file) => relative(join(root, "test"), file).replace(".test.ts", "")).sort();
  };
  return { root, tests, append, open, listDue };
}

for (const { change, file, environment, due } of [
  { change: "an unrelated variable", environment: { SHLVL: "2" }, due: [] },
  { change: "a variable that a module reads", environment: { RUNS: "9" }, due: ["unit"] },
  { change: "a seed", environment: { QUORATE_SEED: "7" }, due: ALL },
  { change: "the runner", file: "test/run.ts", due: ALL },
  { change: "a library", file: "node_modules/.package-lock.json", due: ALL },
  { change: "a test file", file: "test/unit.test.ts", due: ["anywhere", "unit"] },
  { change: "a bundled module", file: "packages/a/deep.ts", due: ["anywhere", "page", "pages", "process", "unit"] },
  { change: "another module", file: "packages/b/b.ts", due: ["anywhere", "page", "pages", "process"] },
  { change: "the build", file: "dist/index.js", due: ["anywhere", "built", "page", "pages", "process"] },
  { change: "a page that a test names", file: "docs/page.md", due: ["anywhere", "page", "pages"] },
  { change: "another page", file: "docs/other.md", due: ["anywhere", "pages"] },
  { change: "a new page", file: "docs/new.md", due: ["anywhere", "pages"] },
])
  test(`after a change of ${change}, the files that can notice it run again, and no others`, async (t) => {
    const project = createProject(t);
    (await project.open()).note(project.tests, new Set(project.tests));
    if (file !== undefined) project.append(file);
    assert.deepEqual(await project.listDue(environment), due);
  });

test("a failure cancels an earlier pass with the same inputs", async (t) => {
  const project = createProject(t);
  (await project.open()).note(project.tests, new Set(project.tests));
  (await project.open()).note([join(project.root, "test/unit.test.ts")], new Set());
  assert.deepEqual(await project.listDue(), ["unit"]);
});

test("a pass does not count if an input has changed during the run, even if the change is undone", async (t) => {
  const project = createProject(t);
  const passes = await project.open();
  project.append("docs/other.md");
  passes.note(project.tests, new Set(project.tests));
  rmSync(join(project.root, "docs/other.md"));
  project.append("docs/other.md", "");
  assert.deepEqual(await project.listDue(), ["anywhere", "pages"]);
});

test("a file that reads outside of the checkout always runs", async (t) => {
  const project = createProject(t, { ...PROJECT, "test/outside.test.ts": `new URL("../../data", ${HERE});` });
  (await project.open()).note(project.tests, new Set(project.tests));
  assert.deepEqual(await project.listDue(), ["outside"]);
});
