import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { finished } from "../quorate/command.ts";

const START = fileURLToPath(new URL("../../examples/bank/start.mjs", import.meta.url));

test("the total of the bank stays the same while nodes are killed and accounts move", async () => {
  const { code, stdout, stderr } = await finished(spawn(process.execPath, [START, "2"]));
  assert.equal(code, 0, stderr);
  assert.deepEqual(
    [...stdout.matchAll(/^(.*?) +total (\d+)/gmu)].map(([, event, total]) => `${event}: ${total}`),
    ["accounts opened", "node 1 killed", "quorate range split", "node 2 killed", "quorate range merge"].map(
      (event) => `${event}: 3000`,
    ),
  );
  assert.match(stdout, /The ledger has ([1-9]\d*) of \1 transfers/u);
});
