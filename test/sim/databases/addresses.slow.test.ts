/** A heap at a random address would change the reply to INFO in about one run of a hundred, too rarely for a test to see. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startRedis } from "quorate/sim";
import { REDIS } from "../../../sim/src/application/databases/redis/server.ts";
import { connectRedis, lacksRedis, runOnce } from "./servers.ts";

const skip = lacksRedis || (REDIS.findProgram()!.endsWith("valkey-server") && "Valkey's Lua does not use jemalloc");

test("a simulated Redis has its heap at the same address in each run", { skip }, async (t) => {
  const db = await startRedis();
  t.after(() => db.stop());
  const findAddress = () => connectRedis().eval("return tostring({})", 0);
  const address = await runOnce(db, findAddress);
  assert.match(address, /^table: 0x/u);
  assert.equal(await runOnce(db, findAddress), address);
});
