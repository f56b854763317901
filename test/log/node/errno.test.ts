import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { toDiskError } from "../../../packages/log/src/node/errno.ts";
import { errno } from "./system.ts";

for (const [operation, code, expected] of [
  ["open", "EMFILE", "OVERLOADED"],
  ["rename", "ENOSPC", "DISK_FULL"],
  ["create", "EROFS", "NOT_WRITABLE"],
  ["read", "EIO", "LOG_CORRUPT"],
  ["open", "EUCLEAN", "LOG_CORRUPT"],
  ["open", "ENOENT", "LOG_FAILED"],
  ["rename", "EIO", "LOG_FAILED"],
])
  test(`${code} in ${operation} is ${expected}`, () => {
    assert.equal(toDiskError(operation, "f", 0, errno(code)).code, expected);
  });

test("a quota that is used up is a full disk, although Node.js has no code for it", () => {
  const number = -constants.errno.EDQUOT;
  const error = Object.assign(errno(`Unknown system error ${number}`), { errno: number });
  assert.equal(toDiskError("write", "f", 0, error).code, "DISK_FULL");
});
