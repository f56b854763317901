import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

import { BIN, finished } from "../quorate/command.ts";

const page = readFileSync(new URL("../../docs/low-level/checking-transactions.md", import.meta.url), "utf8");
const folder = mkdtempSync(join(tmpdir(), "quorate-check-"));
after(() => rmSync(folder, { recursive: true }));
const quorate = (args: string) => finished(spawn(process.execPath, [BIN, ...args.split(" ")], { cwd: folder }));

test("the example prints what the page shows", async () => {
  writeFileSync(join(folder, "skew.jsonl"), /```json\n([^`]*)/.exec(page)![1]!);
  const [, args, shown] = /\$ quorate (.*)\n([^`]*)/.exec(page)!;
  const { code, stdout } = await quorate(args!);
  assert.deepEqual([code, stdout], [1, shown]);
});

test("a stale read fails, except with --consistency serializable, which other models refuse", async () => {
  writeFileSync(
    join(folder, "stale.edn"),
    `{:process 0 :type :invoke :value [[:append 1 1]]} {:process 0 :type :ok :value [[:append 1 1]]}
     {:process 1 :type :invoke :value [[:r 1 nil]]} {:process 1 :type :ok :value [[:r 1 nil]]}`,
  );
  const strict = await quorate("check --model list-append --json stale.edn");
  assert.deepEqual([strict.code, JSON.parse(strict.stdout).anomalies[0].type], [1, "G-single-realtime"]);
  const weak = await quorate("check --model list-append --consistency serializable stale.edn");
  assert.deepEqual([weak.code, weak.stdout], [0, "stale.edn: serializable\n"]);
  const refused = await quorate("check --consistency serializable stale.edn");
  assert.equal(refused.code, 2);
  assert.match(refused.stderr, /--consistency needs --model list-append/);
  assert.match((await quorate("check --model listappend stale.edn")).stderr, /choose one of .*list-append/);
});
