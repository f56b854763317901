import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../runner/find.ts";

const NODE_24 = process.env["QUORATE_OLD_SQLITE_NODE"];
const skip = NODE_24 === undefined && "needs QUORATE_OLD_SQLITE_NODE";

test("on an older Node, the command says at once that it needs Node 26", { skip }, () => {
  const { status, stdout, stderr } = spawnSync(NODE_24, [join(ROOT, "bin/quorate.js"), "version"], {
    encoding: "utf8",
  });
  assert.match(stderr, /^quorate: needs Node\.js 26 or later, but \S+ is 24\./u);
  assert.equal(stdout, "");
  assert.equal(status, 1);
});
