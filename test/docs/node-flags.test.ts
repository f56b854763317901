import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../runner/find.ts";
import { pagesIn } from "./pages.ts";

const FILES = [
  ...["README.md", "CONTRIBUTING.md", "package.json"],
  ...pagesIn(ROOT),
  ...readdirSync(join(ROOT, "deploy")).map((name) => `deploy/${name}`),
];

test("this version of Node knows each flag that the docs and scripts pass to it", () => {
  const known = spawnSync(process.execPath, ["--v8-options"], { encoding: "utf8" }).stdout;
  const help = spawnSync(process.execPath, ["--help"], { encoding: "utf8" }).stdout;
  const flags = FILES.flatMap((file) =>
    [
      ...readFileSync(join(ROOT, file), "utf8").matchAll(
        /(?:[`"]node |^node |&& node |NODE_OPTIONS=)((?:--[\w=-]+ ?)+)/gmu,
      ),
    ]
      .flatMap(([, words]) => words!.match(/--[\w-]+/gu)!)
      .map((flag) => ({ file, flag })),
  );
  assert.ok(flags.some(({ flag }) => flag === "--single-threaded-gc"));
  const isKnown = (flag: string) =>
    process.allowedNodeEnvironmentFlags.has(flag) || known.includes(`  ${flag} (`) || help.includes(`  ${flag}  `);
  assert.deepEqual(
    flags.filter(({ flag }) => !isKnown(flag)),
    [],
  );
});
