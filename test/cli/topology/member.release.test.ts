import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect, freePorts, startTestCluster } from "quorate";
import { BIN, quorate } from "../../quorate/command.ts";
import { limitMs, limitText } from "../../real-time.ts";

/** Starts `quorate serve --join` and waits until it serves. */
async function joined(id: number, data: string, peers: string): Promise<ChildProcess> {
  const options = ["--cluster", "test", "--id", String(id), "--data", data, "--peers", peers];
  const child = spawn(process.execPath, [BIN, "serve", "--join", ...options], { stdio: ["ignore", "pipe", "inherit"] });
  await once(child.stdout, "data");
  return child;
}

it("a node whose disk is gone is replaced and the cluster grows to five, while no write fails", async () => {
  const cluster = await startTestCluster();
  const ports = await freePorts(2);
  const addresses = [
    ...cluster.endpoints.map((endpoint) => endpoint.slice("ws://".length)),
    ...ports.map((port) => `127.0.0.1:${port}`),
  ];
  const peers = addresses.map((address, index) => `${index + 1}=${address}`);
  const endpoints = addresses.slice(0, 2).join(",");
  const started: ChildProcess[] = [];
  const client = connect(endpoints);
  let isOver = false;
  let last = 0;
  const writing = (async (): Promise<void> => {
    // The pauses leave CPU time to the nodes that start.
    for (; !isOver; await pause(20))
      last = (await client.kv.increment("count", 1, { timeoutMs: limitMs(60_000) })).value;
  })();
  // The first error of the test is the one to see, not that its client was closed afterwards.
  writing.catch(() => undefined);
  const member = async (...args: string[]): Promise<string> => {
    const ended = await quorate(["member", ...args, "--endpoints", endpoints, "--timeout", limitText(120)]);
    assert.equal(ended.code, 0, ended.stderr);
    return ended.stdout;
  };
  try {
    await cluster.kill(3);
    await rm(join(cluster.folder, "3"), { recursive: true });
    for (const [id, action] of [
      [3, "replace"],
      [4, "add"],
      [5, "add"],
    ] as const) {
      const own = peers.slice(0, Math.max(id, 3)).join(",");
      started.push(await joined(id, join(cluster.folder, String(id)), own));
      await member(action, String(id));
    }
    const list = JSON.parse(await member("list", "--json")) as { node: number; member: boolean; state: string }[];
    assert.deepEqual(
      list.map(({ node, member: isMember }) => [node, isMember]),
      [1, 2, 3, 4, 5].map((node) => [node, true]),
    );
    assert.ok(
      list.every(({ state }) => state === "leader" || state === "follower"),
      JSON.stringify(list),
    );
    await member("transfer", "2");
    await member("transfer", "2"); // It leads already: nothing to do.
    assert.match(await member("add", "5"), /nothing was changed/);
    const refused = await quorate(["member", "remove", "5", "--endpoints", endpoints]);
    assert.match(refused.stderr, /from 5 voters to 4.*--allow-fewer/);
    await member("remove", "5", "--allow-fewer");
    await member("remove", "4"); // Three voters survive as many failures as four.
    isOver = true;
    await writing;
    assert.equal((await client.kv.get("count"))?.text, String(last));
  } finally {
    isOver = true;
    await client.close();
    for (const child of started) child.kill("SIGKILL");
    await cluster.stop();
  }
});
