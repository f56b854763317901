/** Each JSON file in this folder is a saved run in which a check was wrong. Its name says what the check must allow. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { runOnce } from "@quorate/sim";
import { readSavedRun } from "../../../sim/src/campaign/report/read-saved-run.ts";
import { TEST_FOLDER } from "../../runner/find.ts";

const FOLDER = join(TEST_FOLDER, "sim", "pins");

for (const file of readdirSync(FOLDER).filter((name) => name.endsWith(".json"))) {
  test(`a pinned run passes: ${basename(file, ".json").replaceAll("-", " ")}`, async () => {
    const { config, seed, schedule } = readSavedRun(join(FOLDER, file));
    const { violation } = await runOnce(config, seed, schedule);
    assert.equal(violation, null, `${violation?.invariant}: ${violation?.witness}`);
  });
}
