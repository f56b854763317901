import assert from "node:assert/strict";
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { findFailure, simulate } from "quorate/sim";
import { writeProject } from "../modules/project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const ROUNDS = 200;
const PRELUDE = `import fs from "node:fs";
  import { once } from "node:events";
  import { promisify } from "node:util";
  const { appendFile, copyFile, mkdir, open, opendir, readFile, rename, rm, stat, writeFile } = fs.promises;
  const all = (...calls) => Promise.all(calls);
  const text = (name) => readFile(name, "utf8");
  const code = (call) => call.then(() => "ok", (error) => error.code);`;

/** Each starts in a folder with the file `f`, which holds `old`. `possible` is all that Linux allows. */
const RACES = [
  {
    what: "two writeFile calls mix their bytes",
    body: `await all(writeFile("f", "aaaa"), writeFile("f", "bb")); return text("f");`,
    possible: ["aaaa", "bb", "bbaa"],
  },
  {
    what: "readFile sees a file that writeFile has truncated, or reads only its earlier size",
    body: `return (await all(writeFile("f", "newer"), text("f")))[1];`,
    possible: ["", "new", "newer", "old"],
  },
  {
    what: "the forms with a callback race as those with a promise do",
    body: `return (await all(promisify(fs.writeFile)("f", "new"), promisify(fs.readFile)("f", "utf8")))[1];`,
    possible: ["", "new", "old"],
  },
  {
    what: "appends come in any order, but each is whole",
    body: `await all(appendFile("f", "12"), appendFile("f", "34")); return text("f");`,
    possible: ["old1234", "old3412"],
  },
  {
    what: "an append may follow its file through a rename",
    body: `await all(appendFile("f", "+"), rename("f", "g")); return (await text("g")) + "," + (await text("f").catch(() => "none"));`,
    possible: ["old+,none", "old,+"],
  },
  {
    what: "exactly one exclusive creation wins",
    body: `return String(await all(code(writeFile("g", "", { flag: "wx" })), code(mkdir("g"))));`,
    possible: ["EEXIST,ok", "ok,EEXIST"],
  },
  {
    what: "a recursive mkdir shows its parents first",
    body: `const making = mkdir("a/b", { recursive: true });
      const hasParent = (await code(stat("a"))) === "ok";
      const seen = fs.existsSync("a/b") ? "whole" : hasParent ? "half" : "none";
      await making;
      return seen;`,
    possible: ["half", "none", "whole"],
  },
  {
    what: "two recursive mkdir calls both succeed",
    body: `return String(await all(code(mkdir("a/b/c", { recursive: true })), code(mkdir("a/b/d", { recursive: true }))));`,
    possible: ["ok,ok"],
  },
  {
    what: "rm misses a file that is created meanwhile",
    body: `fs.mkdirSync("a");
      fs.writeFileSync("a/x", "");
      const late = stat("a").catch(() => null).then(() => stat(".")).then(() => stat(".")).then(() => code(writeFile("a/y", "")));
      return String(await all(code(rm("a", { recursive: true })), late));`,
    possible: ["ENOTEMPTY,ok", "ok,ENOENT", "ok,ok"],
  },
  {
    what: "the target of copyFile is empty at first",
    body: `return (await all(copyFile("f", "g"), text("g").catch((error) => error.code)))[1];`,
    possible: ["", "ENOENT", "old"],
  },
  {
    what: "two streams interleave, and each keeps its order",
    body: `async function stream(first, second) {
        const out = fs.createWriteStream("f", { flags: "a" });
        out.write(first, () => out.end(second));
        await once(out, "close");
      }
      await all(stream("a", "b"), stream("1", "2"));
      return (await text("f")).slice(3);`,
    possible: ["12ab", "1a2b", "1ab2", "a12b", "a1b2", "ab12"],
  },
  {
    what: "a callback may come before that of an earlier effect",
    body: `const order = [];
      await all(mkdir("a").then(() => order.push("made")), code(stat("a")).then((seen) => order.push(seen)));
      return String(order);`,
    possible: ["ENOENT,made", "made,ENOENT", "made,ok", "ok,made"],
  },
  {
    what: "a fifth call starts only when one of the first four has ended",
    body: `const appends = [1, 2, 3, 4].map(() => appendFile("f", "+"));
      const [seen] = await all(text("f"), ...appends);
      return seen === "old" ? "before all" : "after one";`,
    possible: ["after one"],
  },
  {
    what: "the error that a callback gets has no frames",
    body: `return new Promise((resolve) => fs.unlink("none", (error) => resolve(error.stack)));`,
    possible: ["Error: ENOENT: no such file or directory, unlink 'none'"],
  },
  {
    what: "the reads of one directory keep their order",
    body: `fs.writeFileSync("g", "");
      const folder = await opendir(".");
      const entries = await all(folder.read(), folder.read(), folder.read());
      await folder.close();
      return String(entries.map((entry) => entry !== null));`,
    possible: ["true,true,false"],
  },
];

/** Returns the distinct outcomes of `body` in a real process and in a simulated one. */
async function race(t, body: string, env = {}) {
  const entry = writeProject(t, {
    "race.mjs": `${PRELUDE}
      async function race() { ${body} }
      const outcomes = new Set();
      for (let round = 0; round < ${ROUNDS}; round++) {
        fs.mkdirSync("round");
        process.chdir("round");
        fs.writeFileSync("f", "old");
        outcomes.add(await race());
        process.chdir("..");
        fs.rmSync("round", { recursive: true });
      }
      (globalThis.report ?? console.log)(JSON.stringify([...outcomes].sort()));`,
  });
  const cwd = new URL(".", entry);
  const options = { cwd, env: { ...process.env, ...env }, encoding: "utf8" };
  const real = JSON.parse(execFileSync(process.execPath, [fileURLToPath(entry)], options));
  let simulated;
  globalThis.report = (text) => (simulated = JSON.parse(text));
  t.after(() => delete globalThis.report);
  await simulate({ ...CALM, processes: { race: { entry, cwd, env } } });
  return { real, simulated };
}

for (const { what, body, possible } of RACES) {
  test(`as in Node, ${what}`, async (t) => {
    const { real, simulated } = await race(t, body);
    for (const outcome of real) assert.ok(possible.includes(outcome), `Node has the outcome "${outcome}"`);
    assert.deepEqual(simulated, possible);
  });
}

test("as in Node, calls keep their order if UV_THREADPOOL_SIZE is 1", async (t) => {
  const outcomes = await race(t, RACES[0].body, { UV_THREADPOOL_SIZE: "1" });
  assert.deepEqual(outcomes, { real: ["bb"], simulated: ["bb"] });
});

test("as in Node, an exit finishes the pending requests, and starts no further one", async (t) => {
  const entry = writeProject(t, {
    "exit.mjs": `${PRELUDE}
      if (fs.existsSync("out")) {
        (globalThis.report ?? console.log)(fs.readdirSync("out").map((name) => fs.readFileSync("out/" + name)).join(""));
      } else {
        fs.mkdirSync("out");
        for (const name of "abcdefghi") writeFile("out/" + name, name).then(() => fs.unlinkSync("out/" + name));
        mkdir("out/x/y", { recursive: true });
        process.exit(1);
      }`,
  });
  const cwd = new URL(".", entry);
  const seen = new Set();
  globalThis.report = (text) => seen.add(text);
  t.after(() => delete globalThis.report);
  await simulate({ ...CALM, seconds: 2, processes: { exit: { entry, cwd } } });
  const run = () => spawnSync(process.execPath, [fileURLToPath(entry)], { cwd, encoding: "utf8" }).stdout.trim();
  assert.deepEqual([run(), run(), ...seen], ["", "abcdefghi", "abcdefghi"]);
});

test("a sync does not cover a write that comes after its start", async (t) => {
  const entry = writeProject(t, {
    "log.mjs": `${PRELUDE}
      const log = await open("log", "a");
      if ((await log.stat()).size < counter.acknowledged) throw new Error("an acknowledged record is lost");
      for (;;) {
        const write = () => fs.writeSync(log.fd, "x");
        if (process.argv[2] === "early") write();
        const syncing = log.sync();
        await stat(".");
        if (process.argv[2] === "late") write();
        const isDuringSync = await Promise.race([syncing.then(() => false), stat(".").then(() => true)]);
        await (isDuringSync ? syncing : log.sync());
        counter.acknowledged = fs.fstatSync(log.fd).size;
        await new Promise((resolve) => setTimeout(resolve, 200));
      }`,
  });
  const counter = (globalThis.counter = { acknowledged: 0 });
  t.after(() => delete globalThis.counter);
  const search = (when: string) =>
    findFailure({
      ...CALM,
      seeds: 12,
      seconds: 4,
      faults: ["power-loss", "disk-stall"],
      begin: () => void (counter.acknowledged = 0),
      processes: { log: { entry, args: [when], cwd: new URL(".", entry) } },
    });
  assert.match((await search("late")).failure?.witness, /an acknowledged record is lost/u);
  assert.equal((await search("early")).failure, null);
});

test("the report of a race shows the calls in the order of their effects, and is the same in processes that compete for the cores", async (t) => {
  const main = writeProject(t, {
    "test.mjs": `${PRELUDE}
      import { findFailure } from "quorate/sim";
      async function client(_q, { isLoaded, sleep, violated }) {
        for (let count = 0; isLoaded(); await sleep(100)) {
          await all(writeFile("state", "count " + ++count), writeFile("state", "count " + ++count));
          if ((await text("state")) !== "count " + count) violated("the older state stays");
        }
      }
      const { failure } = await findFailure({ nodes: 0, seeds: 5, faults: [], print() {}, clients: [client] });
      console.log(failure.text);`,
  });
  const run = () => promisify(execFile)(process.execPath, [fileURLToPath(main)], { cwd: new URL(".", main) });
  const [{ stdout }, ...others] = await Promise.all([run(), run(), run()]);
  assert.match(
    stdout,
    /writes to state: "count \d+".*\n(?:.*\n)?.*writes to state: "count (\d+)", overtaken by a later call {2}\(test\.mjs:\d+\)\n.*reads state: "count \1"/u,
  );
  for (const other of others) assert.equal(other.stdout, stdout);
});
