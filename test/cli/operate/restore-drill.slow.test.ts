import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { connect, freePorts, startTestCluster } from "quorate";
import { IS_ABRIDGED } from "../../abridged.ts";
import { BIN, finished, quorate } from "../../quorate/command.ts";
import { limitMs, limitText } from "../../real-time.ts";
import { rooms, total } from "../drill-machines.mjs";

const PATIENT = { timeoutMs: limitMs(60_000) };
const MACHINES = fileURLToPath(new URL("../drill-machines.mjs", import.meta.url));
/** Only with five nodes can a group lose its majority while the main group keeps it. */
const NODES = IS_ABRIDGED ? [1] : [1, 2, 3, 4, 5];
const SEQUEL = IS_ABRIDGED ? "" : ", or names the silent groups";

test(`a restored cluster starts only as printed, and verify reads all its data${SEQUEL}`, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-drill-"));
  let killNodes = async () => {};
  t.after(() => killNodes().then(() => rmSync(folder, { recursive: true, force: true })));
  const file = join(folder, "backup.snap");
  const original = await startTestCluster({ nodes: 1, groups: 5, machines: [MACHINES], actors: true });
  t.after(() => original.stop());
  const client = connect(original.endpoints);
  await client.kv.put("greeting", "hello", PATIENT);
  await client.machine(total).call(null, PATIENT);
  for (const key of ["a", "b", "c"]) await client.keyed(rooms).at(key).call(null, PATIENT);
  await client.keyspace("orders").put("1", "tea", PATIENT);
  await client.tenants("orders").at("shop").put("2", "coffee", PATIENT);
  await client.close();
  assert.equal((await quorate(["snapshot", "save", file, "--endpoints", original.endpoints[0]!])).code, 0);
  await original.stop();

  const restore = ["snapshot", "restore", file, "--data", folder, "--cluster", "copy", "--nodes", NODES.join()];
  const { stdout } = await quorate(restore);
  assert.match(stdout, /FILE must export "total" in version 1, "rooms" in version 2\./);
  const addresses = (await freePorts(NODES.length)).map((port) => `127.0.0.1:${port}`);
  const commands = [...stdout.matchAll(/^ {2}quorate (serve .*)$/gm)].map(([, line]) =>
    line!
      .replaceAll(/(\d)=HOST:PORT/g, (_, node) => `${node}=${addresses[node - 1]}`)
      .split(" ")
      .map((word) => (word === "FILE" ? MACHINES : word)),
  );
  const withoutActors = await quorate(commands[0]!.filter((word) => word !== "--actors"));
  assert.deepEqual([withoutActors.code, withoutActors.stdout], [1, ""]);
  assert.match(withoutActors.stderr, /quorate\.actors.*--actors/);

  const nodes = commands.map((args) => spawn(process.execPath, [BIN, ...args]));
  const ends = nodes.map(finished);
  killNodes = async () => {
    for (const node of nodes) node.kill("SIGKILL");
    await Promise.all(ends);
  };
  await Promise.all(nodes.map((node) => once(node.stdout, "data")));
  const ask = (...args: string[]) => quorate([...args, "--endpoints", addresses.join(","), "--json"]);
  const verified = await ask("verify", "--timeout", limitText(60));
  assert.equal(verified.code, 0, verified.stderr);
  assert.deepEqual(
    JSON.parse(verified.stdout).data.filter(({ kind }) => kind !== "locks"),
    [
      { kind: "kv", name: "", count: 1 },
      { kind: "keyspace", name: "orders", count: 2 },
      { kind: "rooms", name: "quorate.actors", count: 0 },
      { kind: "rooms", name: "rooms", count: 3 },
      { kind: "machine", name: "total", count: null },
    ],
  );
  if (IS_ABRIDGED) return;

  // The main group has five voters, and survives the loss of two of the three that group 2 has.
  const { voters } = JSON.parse((await ask("group", "show", "2")).stdout);
  for (const { node } of voters.slice(0, 2)) {
    nodes[node - 1]!.kill("SIGKILL");
    await ends[node - 1];
  }
  assert.equal((await ask("kv", "get", "greeting", "--timeout", limitText(60))).code, 0);
  const failed = await ask("verify", "--timeout", "5s");
  assert.deepEqual([failed.code, failed.stdout], [1, ""]);
  assert.match(JSON.parse(failed.stderr).message, /^Groups? 2\b.*: no answer/);
});
