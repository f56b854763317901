import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { test } from "node:test";
import { findFailure, simulate } from "quorate/sim";
import { writeProject } from "../modules/project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 3, settleSeconds: 0, shrinkSeconds: 0, print() {} };

/** Returns options in which `a` and `b` share a host, and `c` has its own. Each finds its name in `name`, and may push to `seen`. */
function onTwoHosts(t, code: string) {
  const entry = writeProject(t, {
    "service.mjs": `import fs from "node:fs";
      import os from "node:os";
      import { setTimeout as sleep } from "node:timers/promises";
      const [name] = process.argv.slice(2);
      ${code}`,
  });
  const seen = (globalThis.seen = []);
  t.after(() => delete globalThis.seen);
  const of = (name: string, host?: string) => ({ entry, cwd: new URL(".", entry), args: [name], host });
  const processes = { a: of("a", "box"), b: of("b", "box"), c: of("c") };
  return { seen, options: { ...CALM, processes, begin: () => void (seen.length = 0) } };
}

test("the processes of one host share its files, its watchers, its name and its pids", async (t) => {
  const { seen, options } = onTwoHosts(
    t,
    `const isRunning = (pid) => { try { return process.kill(pid, 0); } catch (error) { return error.code; } };
    if (name === "a") {
      await sleep(100);
      fs.writeFileSync("a.pid", String((seen.pid = process.pid)));
      await sleep(100);
      process.exit(0);
    }
    const events = [];
    const watcher = fs.watch(".", (event, file) => events.push(event + " " + file));
    await sleep(150);
    const before = isRunning(seen.pid);
    await sleep(100);
    watcher.close();
    seen.push([os.hostname(), fs.existsSync("a.pid"), events, before, isRunning(seen.pid)]);`,
  );
  await simulate(options);
  assert.deepEqual(
    seen.toSorted(([one], [other]) => one.localeCompare(other)),
    [
      ["box", true, ["rename a.pid", "change a.pid"], true, "ESRCH"],
      ["c", false, [], "ESRCH", "ESRCH"],
    ],
  );
});

const INCREMENT = `const count = Number(await fs.promises.readFile("count", "utf8").catch(() => 0));
  await fs.promises.writeFile(name, String(count + 1));
  await fs.promises.rename(name, "count");`;

for (const { lock, take, release, isSafe } of [
  { lock: "mkdir", take: `fs.promises.mkdir("lock")`, release: "rmdir", isSafe: true },
  { lock: "O_EXCL", take: `fs.promises.writeFile("lock", "", { flag: "wx" })`, release: "unlink", isSafe: true },
  {
    lock: "a test before the creation",
    take: `fs.promises.access("lock").then(() => Promise.reject(), () => fs.promises.writeFile("lock", ""))`,
    release: "unlink",
    isSafe: false,
  },
]) {
  test(`a lock by ${lock} ${isSafe ? "excludes" : "does not exclude"} the other processes of a host`, async (t) => {
    const { seen, options } = onTwoHosts(
      t,
      `for (let round = 0; round < 50; round++) {
        while (!(await ${take}.then(() => true, () => false)));
        ${INCREMENT}
        await fs.promises.${release}("lock").catch(() => null);
      }
      await sleep(1000);
      seen.push(Number(fs.readFileSync("count", "utf8")));`,
    );
    await simulate(options);
    assert.equal(Math.max(...seen) === 100, isSafe, String(seen));
  });
}

for (const { fault, isOfHost } of [
  { fault: "power-loss", isOfHost: true },
  { fault: "kill", isOfHost: false },
]) {
  test(`${fault} hits ${isOfHost ? "all processes of a host, and their unsynced writes" : "one process, and no write"}`, async (t) => {
    const { seen, options } = onTwoHosts(
      t,
      `const wasMarked = seen.some((each) => each.name === name && each.hasMarked);
      const life = { name, hasLostMark: wasMarked && !fs.existsSync(name + ".mark") };
      seen.push(life);
      await sleep(50);
      fs.writeFileSync(name + ".mark", "");
      life.hasMarked = true;
      for (;;) await sleep(300), fs.appendFileSync(name + ".log", "x");`,
    );
    const runs = [];
    await simulate({ ...options, faults: [fault], seeds: 10, invariants: [async () => void runs.push([...seen])] });
    const livesOf = (run, name) => run.filter((each) => each.name === name).length;
    assert.equal(
      runs.every((run) => livesOf(run, "a") === livesOf(run, "b")),
      isOfHost,
    );
    assert.ok(runs.some((run) => livesOf(run, "a") > 1 && livesOf(run, "a") !== livesOf(run, "c")));
    assert.equal(
      runs.flat().some(({ hasLostMark }) => hasLostMark),
      isOfHost,
    );
  });
}

test("the report of a power loss names the other processes of the host", async (t) => {
  const { options } = onTwoHosts(
    t,
    `if (name === "b" && seen.push(name) > 1) throw new Error("b starts again");
    if (name === "a") for (;;) await sleep(300), fs.appendFileSync("log", "x");`,
  );
  const { failure } = await findFailure({ ...options, faults: ["power-loss"], seeds: 10 });
  assert.match(failure?.text, /a \(with b on its host\) loses power/u);
});

test("a jump of the clock moves the date for all processes of a host, also across their restarts", async () => {
  const clocks = {};
  async function main({ name, isLoaded, sleep }) {
    clocks[name] = AsyncResource.bind(() => Date.now());
    while (isLoaded()) await sleep(300);
  }
  const skews = { beside: new Set(), apart: new Set() };
  await simulate({
    ...CALM,
    seeds: 12,
    faults: ["wall-jump", "kill"],
    processes: { web: main, beside: { main, host: "web" }, apart: main },
    invariants: [
      async () => {
        for (const name of ["beside", "apart"]) skews[name].add(Math.abs(clocks[name]() - clocks.web()) > 1);
      },
    ],
  });
  assert.deepEqual(skews, { beside: new Set([false]), apart: new Set([false, true]) });
});

test("a spared process cannot share a host with one that is not spared", async () => {
  const main = () => undefined;
  await assert.rejects(simulate({ ...CALM, processes: { web: main, log: { main, host: "web", spared: true } } }), {
    code: "BAD_OPTION",
    message: /"log" is spared, but a power loss of "web" would hit their host "web"/u,
  });
});
