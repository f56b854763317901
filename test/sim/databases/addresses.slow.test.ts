/**
 * Checks that the heap of a simulated Redis has a fixed address. A random one changes the reply to INFO only in about one
 * run of a hundred, so a comparison of two replies would seldom notice it.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startRedis } from "quorate/sim";
import { REDIS } from "../../../sim/src/simulate/databases/redis/server.ts";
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
