import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, describe, test } from "node:test";

import { startTestCluster, type TestCluster } from "quorate";

import { BIN, type Ended, finished } from "../../../quorate/command.ts";

describe("quorate kv", () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-kv-"));
  let cluster: TestCluster;
  let env: NodeJS.ProcessEnv;

  before(async () => {
    cluster = await startTestCluster({ nodes: 1 });
    env = { ...process.env, QUORATE_ENDPOINTS: cluster.endpoints.join(",") };
  });
  after(async () => {
    await cluster.stop();
    rmSync(folder, { recursive: true });
  });

  /** Runs `quorate kv` with `input` on its standard input. */
  const kv = (input: string | Uint8Array, ...args: readonly string[]): Promise<Ended> => {
    const child = spawn(process.execPath, [BIN, "kv", ...args], { env });
    child.stdin.on("error", () => undefined);
    child.stdin.end(input);
    return finished(child);
  };

  test("values come from standard input and go out byte by byte; old revisions can be read", async () => {
    const first = JSON.parse((await kv(new Uint8Array([0, 255, 10]), "put", "binary", "-", "--json")).stdout);
    await kv("", "put", "binary", "text");
    const old = await kv("", "get", "binary", "--rev", String(first.revision), "--json");
    assert.equal(JSON.parse(old.stdout).base64, "AP8K");
    assert.equal((await kv("", "get", "binary", "--raw")).stdout, "text");
  });

  test("a compare-and-set writes only what is as expected", async () => {
    assert.equal((await kv("", "cas", "c", "1", "--was-absent")).code, 0);
    const refused = await kv("", "cas", "c", "2", "--was", "0");
    assert.deepEqual([refused.code, refused.stderr], [1, "quorate: not written: the value is 1\n"]);
    assert.equal((await kv("", "cas", "c", "2")).code, 2);
  });

  test("a transaction from a file does one thing or the other", async () => {
    const file = join(folder, "txn.json");
    writeFileSync(file, '{"when": [{"key": "t", "absent": true}], "do": [{"put": "t", "value": "1"}]}');
    assert.equal((await kv("", "txn", file)).code, 0);
    assert.equal((await kv("", "txn", file)).code, 1);
    const wrong = await kv('{"do": [{"drop": "t"}]}', "txn", "-");
    assert.equal(wrong.code, 2);
    assert.match(wrong.stderr, /"drop" is unknown.*put, .*delete/);
  });

  test("what was exported is imported again, after all keys with a prefix were deleted", async () => {
    await kv('{"key": "x/1", "value": "one"}\n{"key": "x/2", "base64": "AP8="}\n', "import", "-");
    const file = join(folder, "keys.ndjson");
    assert.match((await kv("", "export", file, "x/")).stdout, /^exported 2 keys/);
    assert.match((await kv("", "del", "x/", "--prefix")).stdout, /^2 keys deleted/);
    await kv("", "import", file);
    assert.equal((await kv("", "export", "-", "x/")).stdout, readFileSync(file, "utf8"));
  });

  test("a watch prints each change, or runs a command for it", async () => {
    const watch = spawn(process.execPath, [BIN, "kv", "watch", "w/", "--json"], { env });
    const reload = 'cat; echo " $QUORATE_TYPE $QUORATE_KEY $(umask)"';
    const command = spawn(process.execPath, [BIN, "kv", "watch", "w/", "--", "sh", "-c", reload], { env });
    const ended = [finished(watch), finished(command)];
    // Each command writes to standard error once its watch has started.
    await Promise.all([watch, command].map((child) => new Promise((resolve) => child.stderr.once("data", resolve))));
    const lines = [watch, command].map((child) => createInterface({ input: child.stdout })[Symbol.asyncIterator]());
    await kv("", "put", "w/a", "new");
    const [change, ran] = await Promise.all(lines.map(async (line) => (await line.next()).value as string));
    const { type, key, value } = JSON.parse(change!);
    assert.deepEqual([type, key, value], ["put", "w/a", "new"]);
    assert.equal(ran, `new put w/a ${process.umask().toString(8).padStart(4, "0")}`);
    watch.kill("SIGINT");
    command.kill("SIGINT");
    for (const { code, stderr } of await Promise.all(ended)) assert.equal(code, 0, stderr);
  });
});
