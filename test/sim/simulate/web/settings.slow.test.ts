import assert from "node:assert/strict";
import { test } from "node:test";
import { type ProcessTools, findFailure } from "quorate/sim";
import { writeProject } from "../modules/project.ts";

const ONE_CALM_RUN = { nodes: 0, seeds: 1, seconds: 1, faults: [], print: () => undefined };

const ENTRIES = {
  "plain.mjs": "if (import.meta.main && process.argv[1] === import.meta['filename']) started.add(process.env.ROLE);",
  "app.ts": "started.add(process.env.ROLE); export default () => { throw new Error('called'); };",
  "guarded.cjs":
    "if (require.main === module && !module.parent && !require('./part.cjs')) started.add(process.env.ROLE);",
};

test("an entry file is the main module, has its own env, and needs no export", async (t) => {
  const base = writeProject(t, { ...ENTRIES, "part.cjs": "module.exports = require.main === module;" });
  const started = new Set();
  Object.assign(globalThis, { started });
  t.after(() => Reflect.deleteProperty(globalThis, "started"));
  const names = Object.keys(ENTRIES);
  const processes = Object.fromEntries(
    names.map((name) => [name, { entry: new URL(name, base), env: { ROLE: name } }]),
  );
  assert.equal((await findFailure({ ...ONE_CALM_RUN, processes })).failure, null);
  assert.deepEqual(started, new Set(names));
});

test("the env of a main function reaches neither other processes nor the test", async () => {
  const before = Object.getOwnPropertyDescriptor(process, "env");
  const seen: Record<string, unknown> = {};
  const main = async ({ name, sleep }: ProcessTools): Promise<void> => {
    await sleep(10);
    seen[name] = { role: process.env["OWN_ROLE"], hasPath: "PATH" in process.env };
  };
  const processes = { a: { main, env: { OWN_ROLE: "a" } }, b: { main, env: { PATH: undefined } }, c: main };
  await findFailure({ ...ONE_CALM_RUN, processes });
  assert.deepEqual(seen, {
    a: { role: "a", hasPath: true },
    b: { role: undefined, hasPath: false },
    c: { role: undefined, hasPath: true },
  });
  assert.deepEqual(Object.getOwnPropertyDescriptor(process, "env"), before);
});

for (const { nodes, seeds } of [
  { nodes: 0, seeds: 40 },
  { nodes: 1, seeds: 8 },
])
  test(`with ${nodes} nodes, a spared process is never killed or paused, and its clock is right`, async () => {
    const met = new Set<string>();
    const main = ({ name, number, net }: ProcessTools): void => {
      if (number > 2) met.add(`${name} restarts`);
      let last = { ms: performance.now(), date: Date.now() };
      net.listen(() => undefined);
      setInterval(() => {
        const now = { ms: performance.now(), date: Date.now() };
        if (now.ms - last.ms > 210) met.add(`${name} pauses`);
        if (Math.abs(now.date - last.date - (now.ms - last.ms)) > 50) met.add(`${name} jumps`);
        last = now;
        net.send(name === "fake" ? "web" : "fake", "ping");
      }, 200);
    };
    const faults = ["kill", "client-kill", "power-loss", "blackout", "pause", "client-stop", "wall-jump"] as const;
    const processes = { fake: { main, spared: true }, web: main };
    assert.equal(
      (await findFailure({ nodes, seeds, settleSeconds: 0, faults, processes, print: () => undefined })).failure,
      null,
    );
    assert.deepEqual(met, new Set(["web restarts", "web pauses", "web jumps"]));
  });

test("wrong settings are refused before the first run", async () => {
  const main = (): void => undefined;
  for (const { web, message } of [
    { web: {}, message: /either entry or main/u },
    { web: { main, entry: new URL(import.meta.url) }, message: /either entry or main/u },
    { web: { entry: "web.js" }, message: /entry is the URL of a file/u },
    { web: { main, env: { PORT: 80 } }, message: /PORT is a string/u },
    { web: { main, spare: true }, message: /spared/u },
  ])
    await assert.rejects(findFailure({ ...ONE_CALM_RUN, processes: { web: web as never } }), { message });
});
