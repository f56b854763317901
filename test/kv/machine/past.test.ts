import assert from "node:assert/strict";
import { test } from "node:test";
import { LogOfOne } from "../log-of-one.ts";

const ALL = { kind: "prefix", from: "", end: "" };
/** A letter in lower case puts that key, and one in upper case deletes it. */
const STEPS = "abcdBDbAbBbBCcAdCDaA";

for (const isRestored of [false, true])
  test(`each revision in the history${isRestored ? " of a restored store" : ""} is read as it was, and older ones are refused`, () => {
    const log = new LogOfOne({ historyRevisionsMax: 5 });
    const present = new Map();
    const past = new Map();
    for (const step of STEPS) {
      const key = step.toLowerCase();
      if (step === key) log.put(key, "");
      else log.apply({ kind: "delete", range: { kind: "key", from: key, end: "" }, limit: 0, flags: 0 });
      if (step === key) present.set(key, log.revision);
      else present.delete(key);
      past.set(
        log.revision,
        [...present].sort(([one], [other]) => one.localeCompare(other)),
      );
      if (isRestored) log.machine = log.restored();

      const { compactedTo } = log.query({ kind: "status" });
      for (const [atRevision, expected] of past) {
        const [up, down] = [0, 16].map((flags) =>
          log.query({ kind: "range", range: ALL, after: "", limit: 0, flags, atRevision }),
        );
        const single = log.query({ kind: "get", key: "b", atRevision });
        if (atRevision < compactedTo) {
          assert.deepEqual([up.code, single.code], ["COMPACTED", "COMPACTED"]);
          continue;
        }
        for (const entries of [up.entries, down.entries.toReversed()])
          assert.deepEqual(
            entries.map((tuple) => [tuple[0], tuple[3]]),
            expected,
          );
        assert.deepEqual([single.kind, single.entry?.[3]], ["get", new Map(expected).get("b")]);
      }
    }
  });
