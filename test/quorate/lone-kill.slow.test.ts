import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createNode, freePorts, fromReducer, keyed } from "quorate";
import { ROOT } from "../runner/find.ts";

/** In the killed process, a room stores another word. No result shows it. */
const rooms = keyed(fromReducer({ name: "rooms", version: 1, initial: "", apply: () => ["second", null] }));
const count = fromReducer({ name: "count", version: 1, initial: 0, apply: (n: number) => [n + 1, n + 1] });

test("a lone node that is killed right after a read stops the machine whose replay differs, and serves the rest", async (t) => {
  const data = await mkdtemp(join(tmpdir(), "quorate-lone-"));
  t.after(() => rm(data, { recursive: true, force: true }));
  const options = { cluster: "lone", id: 1, data, groups: 1, peers: { 1: `127.0.0.1:${(await freePorts(1))[0]}` } };
  const program = `
    import { createNode, fromReducer, keyed } from "quorate";
    const rooms = keyed(fromReducer({ name: "rooms", version: 1, initial: "", apply: () => ["first", null] }));
    const count = fromReducer({ name: "count", version: 1, initial: 0, apply: (n) => [n + 1, n + 1] });
    const node = await createNode({ ...${JSON.stringify(options)}, machines: [rooms, count] });
    await node.machine(count).call(null);
    await node.keyed(rooms).at("lobby").call(null);
    if ((await node.keyed(rooms).at("lobby").read()) === "first") process.kill(process.pid, "SIGKILL");`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], { cwd: ROOT, stdio: "inherit" });
  t.after(() => child.kill("SIGKILL"));
  assert.deepEqual(await once(child, "exit"), [null, "SIGKILL"]);

  await using node = await createNode({ ...options, machines: [rooms, count], onError: () => undefined });
  await assert.rejects(node.keyed(rooms).at("lobby").read(), { code: "MACHINE_STOPPED", message: /"rooms"/ });
  assert.equal(await node.machine(count).call(null), 2);
  await node.kv.put("key", "value");
});
