import assert from "node:assert/strict";
import { test } from "node:test";
import { stopsOnlyGroup, withGroup } from "../../../packages/log/src/host/failure-scope.ts";
import { errorOf } from "./fakes.ts";

test("damaged data stops only its group, unless that is the main group; a broken invariant stops the node", () => {
  assert.equal(stopsOnlyGroup(2, errorOf("LOG_CORRUPT")), true);
  assert.equal(stopsOnlyGroup(1, errorOf("LOG_CORRUPT")), false);
  assert.equal(stopsOnlyGroup(2, errorOf("ASSERTION")), false);
});

test("errors name their group, except those of the main group", () => {
  const error = errorOf("ASSERTION");
  assert.equal(withGroup(1, error), error);
  const { code, message, detail } = withGroup(2, error);
  assert.deepEqual([code, message, detail["group"]], ["ASSERTION", `Group 2: ${error.message}`, 2]);
});
