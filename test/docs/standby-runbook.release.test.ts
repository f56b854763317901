import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { connect, freePorts } from "quorate";
import { BIN, finished } from "../quorate/command.ts";
import { limitMs, limitText } from "../real-time.ts";

const PAGE = readFileSync(new URL("../../docs/operating/standby.md", import.meta.url), "utf8");
const BLOCKS = [...PAGE.split("## Runbook")[1]!.matchAll(/```sh\n(.*?)```/gs)].map(([, code]) => code!);
const block = (words: string) => BLOCKS.find((code) => code.includes(words)) ?? assert.fail(`the page lacks ${words}`);
const PATIENT = { timeoutMs: limitMs(60_000) };

test("the runbook leads two sites of three nodes through two failovers and two failbacks", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-runbook-"));
  const endpoints = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const running = new Set<ChildProcess>();
  const shell = (code: string, env: object = {}) => {
    const child = spawn("bash", ["-ec", `quorate() { "$NODE" "$BIN" "$@"; }\n${code}`], {
      env: { ...process.env, NODE: process.execPath, BIN, QUORATE_ENDPOINTS: endpoints.join(), ...env },
      detached: true,
    });
    running.add(child.once("exit", () => running.delete(child)));
    return child;
  };
  const kill = async (child: ChildProcess) => {
    const closed = once(child, "close");
    process.kill(-child.pid!, "SIGKILL");
    await closed;
  };
  const onMachine = (id: number, code: string) => {
    const child = shell(code, {
      QUORATE_CLUSTER: "shop",
      QUORATE_ID: `${id}`,
      QUORATE_DATA: join(folder, `${id}`),
      QUORATE_SITE: id <= 3 ? "east" : "west",
      QUORATE_PEERS: endpoints.map((endpoint, index) => `${index + 1}=${endpoint}`).join(),
      QUORATE_GROUPS: "1",
      QUORATE_ELECTION_TIMEOUT: "1500ms",
    });
    child.stdout.resume();
    child.stderr.resume();
    return child;
  };
  const succeed = async (code: string) => {
    const ended = await finished(shell(code));
    assert.equal(ended.code, 0, code + ended.stdout + ended.stderr);
    return ended.stdout;
  };
  const readStatus = async () => JSON.parse(await succeed(`quorate site status --json --timeout ${limitText(60)}`));
  t.after(async () => {
    await Promise.all([...running].map(kill));
    rmSync(folder, { recursive: true, force: true });
  });

  let east = [1, 2, 3, 4, 5, 6].map((id) => onMachine(id, "quorate serve")).slice(0, 3);
  await using client = connect(endpoints);
  await client.keyspace("orders").put("first", "1", PATIENT);
  for (const [mode, flag] of [
    ["protection", "--force"],
    ["performance", "--accept-loss"],
  ] as const) {
    await client.kv.put(mode, "1", PATIENT);
    await succeed(`quorate site set --primary east --standby west --mode ${mode} --timeout ${limitText(60)}`);
    const isStored = ({ standby }) => standby.isReady && standby.lagEntries === 0;
    while (!isStored(await readStatus())) await delay(2_000);
    await Promise.all(east.map(kill));

    const refused = await finished(shell(block("--dry-run")));
    assert.match(refused.stdout, /If it is gone, run: quorate site failover west$/m);
    assert.ok(refused.stderr.endsWith(`${flag} (BAD_OPTION)\n`), refused.stderr);
    assert.match(await succeed(block(flag)), /^Site west is the primary, in timeline/m);

    east = [1, 2, 3].map((id) => onMachine(id, block("--join")));
    await succeed(block("node add"));
    const voters = (await readStatus()).sites.map((site) => `${site.name} ${site.voters}`);
    assert.deepEqual(voters, ["east 6", "west 0"]);
    assert.equal((await client.kv.get(mode, PATIENT))?.text, "1");
    assert.equal((await client.keyspace("orders").get("first", PATIENT))?.text, "1");
  }
  assert.match(await succeed(`quorate node add 1 --timeout ${limitText(60)}`), /nothing was changed/);
});
