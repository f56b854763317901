import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { connect, freePorts, fromReducer, keyed } from "quorate";
import { BIN } from "./command.ts";

const rooms = keyed(
  fromReducer({ name: "rooms", version: 1, initial: 0, apply: (sum: number, add: number) => [sum + add, sum + add] }),
);

test("a node logs the step that never ends, and --skip-step gives it up", async (context) => {
  const folder = await mkdtemp(join(tmpdir(), "quorate-endless-"));
  const machine = join(folder, "rooms.mjs");
  const quorate = new URL("../dist/index.js", pathToFileURL(BIN));
  await writeFile(
    machine,
    `import { fromReducer, keyed } from "${quorate.href}";
     export const rooms = keyed(fromReducer({ name: "rooms", version: 1, initial: 0,
       apply(sum, add) { while (add < 0); return [sum + add, sum + add]; } }));`,
  );
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const serve = (...more: string[]): ChildProcess => {
    const args = ["--cluster", "c", "--id", "1", "--data", join(folder, "data"), "--peers", `1=${endpoint}`];
    return spawn(process.execPath, [BIN, "serve", ...args, "--machine", machine, "--groups", "1", ...more]);
  };
  let node = serve();
  const client = connect([endpoint]);
  context.after(async () => {
    await client.close();
    node.kill("SIGKILL");
    await once(node, "exit");
    await rm(folder, { recursive: true, force: true });
  });
  const room = client.keyed(rooms).at("kitchen");
  await room.call(1, { timeoutMs: 60_000 });
  const endless = assert.rejects(room.call(-1, { timeoutMs: 120_000 }), { code: "MACHINE_FAULT" });
  let blocked = { msg: "", step: "" };
  for await (const line of createInterface({ input: node.stderr! })) {
    if (!line.includes("step-blocks")) continue;
    blocked = JSON.parse(line) as typeof blocked;
    break;
  }
  assert.match(blocked.msg, /apply of machine "rooms" for key "kitchen" \(request \d+ of session \d+\) has run for/);
  node.kill("SIGKILL");
  await once(node, "exit");
  node = serve("--skip-step", blocked.step);
  await endless;
  assert.equal(await room.call(2), 3);
});
