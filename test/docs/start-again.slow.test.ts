/** Runs the commands of the page on starting again, while clients of the old cluster keep running. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect, freePorts } from "quorate";
import { until } from "../../bench/sites/local-sites.ts";
import { BIN, finished } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";
import { ROOT } from "../runner/find.ts";
import { exampleFolder } from "./run-examples.ts";

const COMMANDS = /```sh\n(.*?)```/su.exec(readFileSync(join(ROOT, "docs/operating/start-again.md"), "utf8"))![1]!;

test("after the commands of the page, the first grant to a running client has a higher fencing token", async (t) => {
  await using folder = exampleFolder();
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const start = (line: string, token = "") => {
    const env = { ...process.env, QUORATE_ENDPOINTS: endpoint, QUORATE_TOKEN: token };
    const child = spawn(process.execPath, [BIN, ...line.split(" ")], { cwd: folder.path, env });
    t.after(() => child.kill("SIGKILL"));
    return child;
  };
  const token = (await finished(start("token add app --lock job --tokens tokens.json"))).stdout.trim();
  const admin = (await finished(start("token add root --admin --tokens tokens.json"))).stdout.trim();
  const old = start(`serve --cluster prod --id 1 --data old-1 --peers 1=${endpoint} --tokens tokens.json`);
  await using q = connect({ endpoints: [endpoint], token, sessionTtlMs: 2_000, onWarning() {} });
  const held = await q.lock.acquire("job", { timeoutMs: limitMs(60_000) });
  const standby = finished(start("elect job --ttl 2s -- printenv QUORATE_FENCING_TOKEN", token));
  await until("the standby", async () => (await q.lock.describe("job")).waiters.length > 0);
  const raised = await finished(start("lock raise-tokens --above 914 --json", admin));
  assert.deepEqual(JSON.parse(raised.stdout), { above: 914, raised: true, lowLocks: ["job"] });
  old.kill("SIGKILL");
  if (!held.signal.aborted) await once(held.signal, "abort");

  const script = [
    `quorate() { "${process.execPath}" "${BIN}" "$@"; }`,
    // Ends exactly the node that this script started, once the test closes its input.
    `trap 'kill $(jobs -p); wait' EXIT`,
    COMMANDS.replace("quorate serve", `"${process.execPath}" "${BIN}" serve`).replaceAll("127.0.0.1:7401", endpoint),
    "cat",
  ].join("\n");
  const shell = spawn("bash", ["-ec", script], { cwd: folder.path });
  const operator = finished(shell);
  try {
    const elected = await standby;
    assert.equal(elected.code, 0, elected.stderr);
    assert.ok(Number(elected.stdout) > 1e15, elected.stdout);

    const denied = await finished(start("lock raise-tokens --above 914", token));
    assert.match(denied.stderr, /needs the role admin.*\(DENIED\)/u);
    const mistaken = await finished(start(`lock raise-tokens --above ${2 ** 52}`, token));
    assert.equal(mistaken.code, 2);
    assert.match(mistaken.stderr, /--above.*not a whole number from 1 to 4503599627370495/u);
  } finally {
    shell.stdin.end();
    await operator;
  }
  assert.match((await operator).stdout, /^new fencing tokens are now above \d{16}$/mu);
});
