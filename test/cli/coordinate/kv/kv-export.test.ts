import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { kv } from "@quorate/kv";
import { exportKeys } from "../../../../packages/cli/src/coordinate/kv/kv-export.ts";
import { LogOfOne } from "../../../kv/log-of-one.ts";

const CASES = [
  { what: "is a snapshot", allowMixedRevisions: false, values: ["100", "100", "100"] },
  { what: "may mix revisions on request", allowMixedRevisions: true, values: ["100", "100", "130"] },
];

for (const { what, allowMixedRevisions, values } of CASES) {
  test(`an export that outlasts the history ${what}`, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-export-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const log = new LogOfOne({ pageKeysMax: 1, historyRevisionsMax: 2 });
    for (const name of ["ann", "ben", "zoe"]) log.put(`accounts/${name}`, "100");
    const caller = log.caller();
    const read: typeof caller.read = async (machine, bytes) => {
      const query = log.definition.codecs.query.decode(bytes);
      if (query.kind === "range" && query.after === "accounts/ben" && log.revision === 4) {
        log.put("accounts/ann", "70");
        log.put("accounts/zoe", "130");
        await new Promise((resolve) => setImmediate(resolve));
        log.apply({ kind: "compact", revision: log.revision });
      }
      return caller.read(machine, bytes);
    };
    const file = join(folder, "keys.jsonl");
    await exportKeys(kv({ ...caller, read }), null as never, { prefix: "accounts/" }, file, 0, { allowMixedRevisions });
    const lines = readFileSync(file, "utf8").trim().split("\n");
    assert.deepEqual(
      lines.map((line) => JSON.parse(line).value),
      values,
    );
  });
}
