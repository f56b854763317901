import assert from "node:assert/strict";
import http from "node:http";
import { test } from "node:test";
import { findFailure, simulate } from "quorate/sim";

const SCRIPTED = { nodes: 0, seeds: 1, faults: [], shrinkSeconds: 0, print() {} };

const ask = (url, ms = 200) =>
  fetch(url, { signal: AbortSignal.timeout(ms) }).then(
    (response) => response.text(),
    (error) => error.cause?.code ?? error.name,
  );
/** Answers with the number of its life. */
const server = ({ number }) => void http.createServer((_, response) => response.end(`life ${number}`)).listen(80);
const proxy = () =>
  void http.createServer((_, response) => void ask("http://api", 100).then((text) => response.end(text))).listen(80);

/** Returns what `script` has noted in one run. */
async function observe(script, options = {}) {
  let seen;
  const client = async (_q, tools) => {
    seen = [];
    await tools.sleep(100);
    await script(tools, seen);
  };
  await simulate({
    ...SCRIPTED,
    processes: { api: { main: server, spared: true }, proxy },
    clients: [client],
    ...options,
  });
  return seen;
}

test("a killed process refuses connections for the given time, and then has a new life", async () => {
  const seen = await observe(async ({ faults, sleep }, seen) => {
    const api = faults.process("api");
    for (let kills = 0; kills < 2; kills++) {
      api.kill(2_000);
      await sleep(1_900);
      seen.push(await ask("http://api"));
      await sleep(200);
      seen.push(await ask("http://api"));
    }
  });
  assert.deepEqual(seen, ["ECONNREFUSED", "life 5", "ECONNREFUSED", "life 8"]);
});

test("a paused process answers once its pause is over, in the same life", async () => {
  const seen = await observe(async ({ faults }, seen) => {
    const beganMs = performance.now();
    faults.process("api").pause(3_000);
    seen.push(await ask("http://api", 10_000), Math.round((performance.now() - beganMs) / 1000));
  });
  assert.deepEqual(seen, ["life 2", 3]);
});

test("a cut separates only its two processes, outlasts a restart, and heals", async () => {
  const seen = await observe(async ({ faults, sleep }, seen) => {
    faults.process("proxy").cutFrom("api", 2_000);
    faults.process("api").kill(10);
    await sleep(100);
    seen.push(await ask("http://proxy"), await ask("http://api"));
    await sleep(2_000);
    seen.push(await ask("http://proxy"));
  });
  assert.deepEqual(seen, ["TimeoutError", "life 5", "life 5"]);
});

test("a process that is killed by the one that it calls repeats its work, in each seed, and the report names the kill", async () => {
  let charges;
  const provider = ({ faults, violated }) =>
    void http
      .createServer((_, response) => {
        if (++charges > 1) violated("charged twice");
        faults.process("shop").kill();
        response.end();
      })
      .listen(80);
  const shop = async ({ disk, sleep }) => {
    await sleep(100);
    if ((await disk.read()).length === 0) await fetch("http://provider").then(() => disk.append("charged"));
  };
  for (const seed of [1, 2, 3]) {
    const begin = () => void (charges = 0);
    const { failure } = await findFailure({ ...SCRIPTED, seed, begin, processes: { provider, shop } });
    assert.equal(failure?.witness, "charged twice");
    assert.match(failure.faults.join("\n"), /^0\.1\d\d s: shop is killed {2}\(.+\.test\..+:\d+\)$/u);
  }
});

test("a process that kills itself does nothing more, and a second kill does not delay its start", async () => {
  const steps = new Set();
  const main = async ({ faults, number }) => {
    if (number > 2) return void steps.add("starts again");
    faults.process("main").kill(1_000);
    await Promise.resolve();
    steps.add("goes on although it is dead");
  };
  const client = async (_q, { faults, sleep }) => sleep(500).then(() => faults.process("main").kill(60_000));
  const { simulatedSeconds } = await simulate({ ...SCRIPTED, processes: { main }, clients: [client] });
  assert.deepEqual([...steps], ["starts again"]);
  assert.ok(simulatedSeconds < 30, `${simulatedSeconds} s`);
});

test("a wrong name, time or moment is refused", async () => {
  await observe(async ({ faults }) => {
    assert.throws(() => faults.process("apy"), { code: "BAD_OPTION", message: /"api"/u });
    assert.throws(() => faults.process("api").cutFrom("api"), { code: "BAD_OPTION", message: /"proxy"/u });
    assert.throws(() => faults.process("api").pause(), { code: "BAD_OPTION" });
    assert.throws(() => faults.process("api").kill(-1), { code: "BAD_OPTION" });
  });
  const begin = (_q, { faults }) => faults.process("api").kill();
  await assert.rejects(
    observe(async () => undefined, { begin }),
    { message: /"api" starts only after begin/u },
  );
});
