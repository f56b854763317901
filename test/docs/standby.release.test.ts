import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { connect, freePorts } from "quorate";
import { BIN, finished, quorate } from "../quorate/command.ts";
import { limitMs, limitText } from "../real-time.ts";

const PAGE = readFileSync(new URL("../../docs/operating/standby.md", import.meta.url), "utf8");
const SITES = { east: [1, 2, 3], west: [4] };

test("the runbook survives the death of the primary under load, and fails back", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-standby-"));
  const [arbiter, ...endpoints] = (await freePorts(5)).map((port) => `127.0.0.1:${port}`);
  const peers = endpoints.map((endpoint, index) => `${index + 1}=${endpoint}`).join(",");
  const children = new Map<number, ChildProcess>();
  const serve = (id: number, ...flags: string[]): ChildProcess => {
    const child = spawn(process.execPath, [BIN, "serve", "--data", join(folder, `${id}`), ...flags]);
    child.stdout.resume();
    child.stderr.resume();
    children.set(id, child);
    return child;
  };
  const serveNode = (id: number, ...flags: string[]) =>
    serve(id, "--cluster", "shop", "--id", `${id}`, "--peers", peers, "--site", id === 4 ? "west" : "east", ...flags);
  const kill = async (child: ChildProcess) =>
    child.exitCode ?? child.signalCode ?? (child.kill("SIGKILL"), await once(child, "exit"));
  const client = connect({ endpoints, sessionTtlMs: 60_000 });
  let isRunning = true;
  t.after(async () => {
    isRunning = false;
    await Promise.all([...children.values()].map(kill));
    await client.close();
    rmSync(folder, { recursive: true, force: true });
  });
  const runForText = (line: string, ...more: string[]) => {
    const general = (text: string) => text.replaceAll(/east|west/g, "SITE").replaceAll(/add \d/g, "add N");
    assert.ok(general(PAGE).includes(general(`quorate ${line}`)), `the page lacks: ${line}`);
    return quorate([...line.split(" "), ...more, "--timeout", limitText(60), "--endpoints", endpoints.join(",")]);
  };
  const run = (line: string, ...more: string[]) => runForText(line, ...more, "--json");
  const succeed = async (line: string, ...more: string[]) => {
    const { code, stdout, stderr } = await run(line, ...more);
    assert.equal(code, 0, stdout + stderr);
    return JSON.parse(stdout);
  };
  const untilStatus = async (holds: (standby: { isReady: boolean; mode: string; primary: string }) => boolean) => {
    while (!holds((await succeed("site status")).standby)) await delay(1_000);
  };

  serve(0, "--cluster", "arbiter", "--id", "1", "--peers", `1=${arbiter}`);
  for (const id of [1, 2, 3, 4]) serveNode(id);
  const acknowledged = new Map<string, number>();
  const write = async () => {
    const key = `key/${Math.random()}`;
    acknowledged.set(key, (await client.kv.put(key, "", { timeoutMs: limitMs(60_000) })).revision);
  };
  const findLost = async () => {
    const lost = new Set(acknowledged.keys());
    for await (const { key } of client.kv.scan({ prefix: "key/" })) lost.delete(key);
    return [...lost];
  };
  while (
    !(await write().then(
      () => true,
      () => false,
    ))
  )
    await delay(200);
  void (async () => {
    while (isRunning)
      await write()
        .catch(() => undefined)
        .then(() => delay(100));
  })();
  const first = ["--arbiter", arbiter!, "--failover-after", "never"];
  const setUp = "site set --primary east --standby west --mode availability";
  // The nodes may not have registered their sites yet.
  for (let tries = 0; tries < 5 && (await run(setUp, ...first)).code !== 0; tries++) await delay(1_000);
  await succeed(setUp, ...first);

  for (const [mode, lost, next] of [
    ["protection", "east", "west"],
    ["availability", "west", "east"],
    ["performance", "east", "west"],
  ] as const) {
    // A loss then has keyed groups to repair.
    if (mode === "performance") await client.keyspace("orders").put("old", "1", { timeoutMs: limitMs(60_000) });
    await succeed("site set", "--mode", mode, ...(mode === "availability" ? ["--failover-after", "5s"] : []));
    await untilStatus((standby) => standby.isReady && standby.mode === mode);
    const held = await client.lock.acquire(mode, { timeoutMs: limitMs(60_000) });
    for (const count = acknowledged.size; acknowledged.size < count + 10;) await delay(20);
    await Promise.all(SITES[lost].map((id) => kill(children.get(id)!)));
    let survivesTo = Infinity;
    if (mode === "protection") {
      assert.deepEqual((await succeed(`site failover ${next} --dry-run`)).losses, []);
      assert.deepEqual((await succeed(`site failover ${next}`)).losses, []);
    } else if (mode === "performance") {
      assert.notEqual((await run(`site failover ${next}`)).code, 0);
      const { code, stdout, stderr } = await runForText(`site failover ${next} --accept-loss`, "--lock-pause", "1s");
      assert.equal(code, 0, stdout + stderr);
      assert.match(stdout, /^group +survives up to revision +primary last heard +why it may lose writes$/im);
      assert.match(stdout, /^Site west is the primary, in timeline 3, with node 4\. All sessions have ended/m);
      survivesTo = Number(/^ *1 +(\d+) .* its writes do not wait for the standby$/m.exec(stdout)![1]);
      const report = (await runForText("range report")).stdout;
      assert.match(
        report,
        /^group \d may lack the changes after revision \d+\n.*^no transactions are applied in part\n$/ms,
      );
      assert.ok(stdout.endsWith(report), stdout);
      assert.equal((await client.keyspace("orders").get("old", { timeoutMs: limitMs(60_000) }))?.text, "1");
    }
    // Until the failover is over, so that the last writes of the old primary count, too.
    await write().catch(write);
    if (mode === "performance")
      for (const [key, revision] of acknowledged) if (revision > survivesTo) acknowledged.delete(key);
    assert.deepEqual(await findLost(), [], mode);
    if (mode === "performance") {
      if (!held.signal.aborted) await once(held.signal, "abort");
    } else {
      held.assertHeld();
      await using rival = connect(SITES[next].map((id) => endpoints[id - 1]!));
      assert.equal(await rival.lock.tryAcquire(mode), null);
    }

    const [old] = SITES[lost];
    assert.match((await finished(serveNode(old!))).stderr, /SUPERSEDED|left it behind/);
    for (const id of SITES[lost]) {
      rmSync(join(folder, `${id}`), { recursive: true });
      serveNode(id, "--join");
    }
    for (const id of SITES[lost]) await succeed(`node add ${id}`);
  }
  await untilStatus(({ isReady }) => isReady);
  assert.equal((await succeed("site switchover east")).primary, "east");
  await write();
  assert.deepEqual(await findLost(), []);
});
