import assert from "node:assert/strict";
import { test } from "node:test";
import { LoneHost } from "./lone-host.ts";

test("a host that has failed at its start no longer touches its folder once it is closed", () => {
  const lateOperations: string[] = [];
  let isClosed = false;
  let code = "";
  const { host, disk, clock } = new LoneHost({
    initialNodes: [2, 3],
    onFailed(error) {
      code = error.code;
      host.close(() => (isClosed = true));
    },
  });
  disk.fault = ({ kind, path }) => {
    if (isClosed) lateOperations.push(`${kind} ${path}`);
    return null;
  };
  clock.run();
  assert.equal(code, "NOT_FORMED");
  assert.ok(isClosed);
  assert.deepEqual(lateOperations, []);
});
