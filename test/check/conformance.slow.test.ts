import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { check, checkListAppend, readHistory, readTransactions } from "../../packages/check/src/internal.ts";

/** Known histories with their verdicts. They are stored next to this repository, not in it. */
const folder = fileURLToPath(new URL("../../../shared/histories/", import.meta.url));
const missing = existsSync(`${folder}verdicts.json`)
  ? false
  : `optional: the known histories are not beside this repository (${folder})`;

interface KnownVerdict {
  readonly file: string;
  readonly expected: boolean;
  readonly ops: number;
  readonly pending: number;
  readonly firstBadEvent?: number | null;
  readonly badKeys?: readonly string[];
}

test("every known history has its known verdict, first bad event and bad keys", { skip: missing }, () => {
  const known = JSON.parse(readFileSync(`${folder}verdicts.json`, "utf8")) as KnownVerdict[];
  assert.equal(known.length, 64);
  for (const { file, expected, ops, pending, firstBadEvent, badKeys } of known) {
    const { history, model } = readHistory(readFileSync(folder + file, "utf8"));
    const open = history.operations.filter((each) => each.outcome === "unknown").length;
    assert.deepEqual([history.operations.length, open], [ops, pending], file);

    const result = check(history, model);
    assert.equal(result.verdict, expected ? "linearizable" : "not-linearizable", file);
    assert.equal(result.firstBadEventProven, !expected, file);
    if (firstBadEvent !== undefined) assert.equal(result.firstBadEventAt, firstBadEvent ?? 0, file);
    if (badKeys === undefined) continue;
    const found = result.keys.filter((each) => each.verdict === "not-linearizable").map((each) => each.key);
    assert.deepEqual(found.toSorted(), badKeys, file);
    assert.ok(
      result.keys.every((each) => each.verdict !== "unknown"),
      file,
    );
  }
});

test("the register and mutex histories that Jepsen saved have their known verdicts", { skip: missing }, () => {
  const known = {
    "bad-analysis.edn": "not-linearizable",
    "rethink-fail-minimal.edn": "not-linearizable",
    "mongodb-v0-ack-rollback-6.edn": "not-linearizable",
    "memstress3-9.json": "linearizable",
    "etcd-mutex.edn": "not-linearizable",
  };
  for (const [file, verdict] of Object.entries(known)) {
    const { history, model } = readHistory(readFileSync(`${folder}jepsen-files/${file}`, "utf8"));
    assert.equal(check(history, model).verdict, verdict, file);
  }
});

test("the list-append histories that Jepsen saved have their known anomalies", { skip: missing }, () => {
  const known = { "paper-example.edn": "G-single", "paper-example.json": "G-single", "list-append-gh-30.edn": "G2" };
  for (const [file, type] of Object.entries(known)) {
    const { verdict, anomalies } = checkListAppend(
      readTransactions(readFileSync(`${folder}jepsen-files/${file}`, "utf8")),
    );
    assert.deepEqual([verdict, anomalies.map((each) => each.type)], ["not-serializable", [type]], file);
  }
});
