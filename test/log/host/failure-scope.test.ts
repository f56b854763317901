import assert from "node:assert/strict";
import { test } from "node:test";
import { stopsOnlyGroup } from "../../../packages/log/src/host/failure-scope.ts";
import { errorOf } from "./fakes.ts";

test("damaged data stops only its group, unless that is the main group; a broken invariant stops the node", () => {
  assert.equal(stopsOnlyGroup(2, errorOf("LOG_CORRUPT")), true);
  assert.equal(stopsOnlyGroup(1, errorOf("LOG_CORRUPT")), false);
  assert.equal(stopsOnlyGroup(2, errorOf("ASSERTION")), false);
});
