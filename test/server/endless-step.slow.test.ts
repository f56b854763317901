import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { connect, freePorts, fromReducer, keyed } from "quorate";
import { BIN } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";

const rooms = keyed(
  fromReducer({ name: "rooms", version: 1, initial: 0, apply: (sum: number, add: number) => [sum + add, sum + add] }),
);

/** Runs `poison` in a command, and skips the step that `findStep` learns from the nodes that `serve` starts. */
async function giveUpStep(
  context: TestContext,
  poison: string,
  findStep: (node: ChildProcess, serveAgain: (env: NodeJS.ProcessEnv) => ChildProcess) => Promise<string>,
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), "quorate-endless-"));
  const machine = join(folder, "rooms.mjs");
  const quorate = new URL("../dist/index.js", pathToFileURL(BIN));
  await writeFile(
    machine,
    `import { fromReducer, keyed } from "${quorate.href}";
     export const rooms = keyed(fromReducer({ name: "rooms", version: 1, initial: 0,
       apply(sum, add) { if (add < 0) ${poison}; return [sum + add, sum + add]; } }));`,
  );
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const serve = (env: NodeJS.ProcessEnv = {}, ...more: string[]): ChildProcess => {
    const args = ["--cluster", "c", "--id", "1", "--data", join(folder, "data"), "--peers", `1=${endpoint}`];
    return spawn(process.execPath, [BIN, "serve", ...args, "--machine", machine, "--groups", "1", ...more], {
      env: { ...process.env, ...env },
    });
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
  await room.call(1, { timeoutMs: limitMs(60_000) });
  const endless = assert.rejects(room.call(-1, { timeoutMs: limitMs(120_000) }), { code: "MACHINE_FAULT" });
  const step = await findStep(node, (env) => (node = serve(env)));
  node = serve({}, "--skip-step", step);
  await endless;
  assert.equal(await room.call(2), 3);
}

const POISONED_CALL = /apply of machine "rooms" for key "kitchen" \(request \d+ of session \d+\)/;

test("a node logs the step that never ends, and --skip-step gives it up", (context) =>
  giveUpStep(context, "for (;;)", async (node) => {
    let blocked = { msg: "", step: "" };
    for await (const line of createInterface({ input: node.stderr! })) {
      if (!line.includes("step-blocks")) continue;
      blocked = JSON.parse(line) as typeof blocked;
      break;
    }
    assert.match(blocked.msg, POISONED_CALL);
    node.kill("SIGKILL");
    await once(node, "exit");
    return blocked.step;
  }));

test("NODE_DEBUG names the step at which V8 aborts, and --skip-step gives it up", (context) =>
  giveUpStep(context, '"x".repeat(2 ** 28).split("")', async (node, serveAgain) => {
    await once(node, "exit");
    const traced = serveAgain({ NODE_DEBUG: "quorate-steps" });
    const exited = once(traced, "exit");
    let last = { msg: "", step: "" };
    for await (const line of createInterface({ input: traced.stderr! }))
      if (line.includes("step-begins")) last = JSON.parse(line) as typeof last;
    await exited;
    assert.match(last.msg, POISONED_CALL);
    return last.step;
  }));
