import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { connect, startTestCluster, type TestCluster } from "quorate";
import { BIN, finished, runs } from "../../../quorate/command.ts";
import { limitText } from "../../../real-time.ts";

let cluster: TestCluster;
before(async () => {
  cluster = await startTestCluster({ nodes: 1 });
});
after(() => cluster.stop());

test("--hold-max stops a command that hangs, and its run does not count", async (t) => {
  const env = { ...process.env, QUORATE_ENDPOINTS: cluster.endpoints.join() };
  const run = (holdMax: string, script: string) => {
    const flags = ["--once-per", "24h", "--ttl", limitText(4), "--hold-max", holdMax];
    const child = spawn(process.execPath, [BIN, "lock", "run", "daily", ...flags, "--", "sh", "-c", script], {
      env,
      detached: true,
    });
    t.after(() => child.kill());
    return finished(child);
  };
  for (const onTerm of ["echo told; exit 0", "echo told"]) {
    const { code, stdout, stderr } = await run(limitText(1), `trap '${onTerm}' TERM; while :; do sleep 0.1; done`);
    assert.deepEqual([code, stdout], [76, "told\n"], stderr);
    assert.match(stderr, /--hold-max was over/u);
  }
  const { code, stdout } = await run("30d", "echo done");
  assert.deepEqual([code, stdout], [0, "done\n"]);
});

for (const isFrozen of [false, true])
  test(`a command that ignores --hold-max is gone before the next holder runs${isFrozen ? ", even if quorate hangs" : ""}`, async (t) => {
    await using q = connect(cluster.endpoints);
    const name = isFrozen ? "frozen" : "running";
    // The deadline in the log comes before the end of the session.
    const flags = ["--endpoints", cluster.endpoints.join(), "--ttl", limitText(6), "--hold-max", limitText(1)];
    const script = "trap '' TERM; echo $$; exec sleep 600";
    const child = spawn(process.execPath, [BIN, "lock", "run", name, ...flags, "--", "sh", "-c", script], {
      detached: true,
    });
    t.after(() => child.kill("SIGKILL"));
    const ended = finished(child);
    const pid = Number((await once(child.stdout, "data"))[0]);
    if (isFrozen) child.kill("SIGSTOP");
    assert.ok(runs(pid));
    await q.lock.acquire(name, { timeoutMs: 0 });
    assert.ok(!runs(pid));
    child.kill("SIGCONT");
    const { code, stderr } = await ended;
    assert.equal(code, 76);
    assert.match(stderr, /--hold-max was over/u);
  });
