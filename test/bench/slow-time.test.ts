import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { createNodeClock } from "@quorate/log/node";
import { slowClock, slowTimeVariables } from "../../bench/sites/slow-time.ts";

const SLOW_TIME = { factor: 20, epochMs: 1_000_000 };
const TIMER_MS = 10;

/** Waits for one timer of a node's clock, and prints how far each clock has advanced. */
const PROGRAM = `
  import { createNodeClock } from "@quorate/log/node/clock";
  const clock = createNodeClock();
  const read = () => [clock.nowMs(), clock.wallMs(), clock.uptimeMs()];
  const realStart = process.hrtime.bigint();
  const start = read();
  clock.after(${TIMER_MS}, () => {
    const passed = read().map((ms, index) => ms - start[index]);
    const realMs = Number(process.hrtime.bigint() - realStart) / 1e6;
    console.log(JSON.stringify({ passed, realMs, wallMs: clock.wallMs() }));
  });
`;

test("all clocks and timers of a slowed node are slow alike, and its date is that of the slowed client", () => {
  const client = slowClock(createNodeClock(), SLOW_TIME);
  const env = { ...process.env, ...slowTimeVariables(SLOW_TIME) };
  const beforeMs = client.wallMs();
  const output = execFileSync(process.execPath, ["--input-type=module", "--eval", PROGRAM], { env, encoding: "utf8" });
  const { passed, realMs, wallMs } = JSON.parse(output);
  for (const ms of passed) assert.ok(TIMER_MS - 1 <= ms && ms <= realMs / SLOW_TIME.factor + 2, output);
  assert.ok(beforeMs <= wallMs && wallMs <= client.wallMs(), output);
});
