import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { releaseTest, sampleRows } from "../../../abridged.ts";
import { Coordinator } from "../../../../packages/cli/src/tools/simulate/coordinator.ts";
import { Jobs } from "../../../../packages/cli/src/tools/simulate/jobs.ts";
import { RELEASE } from "@quorate/base";
import { until } from "../../../compat/processes.ts";
import { BIN, type Ended, finished, lives } from "../../../quorate/command.ts";
import { ROOT } from "../../../runner/find.ts";
import { lacksPostgres } from "../../../sim/databases/servers.ts";

const HEAD = `import assert from "node:assert/strict"; import { appendFileSync, writeFileSync } from "node:fs"; import { test } from "node:test";
  import * as fc from "fast-check"; import { simulate, startPostgres } from "quorate/sim";
  const SMALL = { nodes: 0, faults: [], seconds: 0, settleSeconds: 0, seeds: 1, clients: [] };\n`;
const REPLAY = /^Seen in \d+ runs?\. Replay: quorate simulate (.*)$/gmu;

/** A user's project with one file, and a temporary folder of its own. */
function createProject(t: TestContext, code: string) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-"));
  t.after(() => rmSync(folder, { recursive: true }));
  chmodSync(folder, 0o755);
  for (const name of ["node_modules", "tmp"]) mkdirSync(join(folder, name), { mode: 0o755 });
  symlinkSync(ROOT, join(folder, "node_modules/quorate"));
  for (const name of ["fast-check", "pg"])
    symlinkSync(join(ROOT, "node_modules", name), join(folder, "node_modules", name));
  const write = (text: string): void => writeFileSync(join(folder, "shop.mjs"), HEAD + text);
  write(code);
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, TMPDIR: join(folder, "tmp") };
  const start = (line: string): ChildProcess => {
    const child = spawn(process.execPath, [BIN, "simulate", ...line.split(" ")], { cwd: folder, env });
    t.after(() => child.kill("SIGKILL"));
    return child;
  };
  return { folder, write, start, run: (line: string): Promise<Ended> => finished(start(line)) };
}

function untilPrinted(child: ChildProcess, pattern: RegExp): Promise<void> {
  let printed = "";
  return new Promise((resolve, reject) => {
    child.stderr!.on("data", (text) => pattern.test((printed += text)) && resolve());
    child.on("close", () => reject(new Error(`the command has ended: ${printed}`)));
  });
}

test("a failure of every run hides no other, and each saved run replays until its bug is mended", async (t) => {
  const shop = (limit: number): string => `
    async function client(_q, { draw, violated, sleep }) {
      const cents = draw(fc.integer({ min: 1, max: 1000 }));
      violated('the receipt of "' + crypto.randomUUID() + '" is missing');
      await sleep(10);
      if (cents > ${limit}) violated(cents + " cents were paid twice");
    }
    test("payments", () => simulate({ ...SMALL, clients: [client] }));
    test("books", () => simulate({ ...SMALL, invariants: [
      async () => assert.equal(1, 2),
      async (_q, { random }) => assert.equal(random(0) < 0.7, true),
    ] }));`;
  const { write, run } = createProject(t, shop(700));
  const { code, stdout, stderr } = await run("shop.mjs --seeds 30 --jobs 2");
  assert.equal(code, 1, stderr);
  assert.match(stdout, /^shop\.mjs:11, seeds 1 to 30: 2 distinct failures$/mu);
  assert.match(stdout, /^U1 in seed \d+: the receipt of .* is missing\n(?:.+\n)*Seen in 30 runs/mu);
  assert.match(stdout, /^U1 in seed \d+: 701 cents were paid twice\n(?:.+\n)*This run passes over another failure/mu);
  assert.match(stdout, /^4 distinct failures in 60 runs .* --seed 31$/mu);

  const replays = Array.from(stdout.matchAll(REPLAY), ([, line]) => line!);
  const replayed = await run(replays[3]!);
  assert.equal(replayed.code, 1);
  assert.match(replayed.stdout, /^X1 in seed \d+: AssertionError[^]*shop\.mjs:14/u, replayed.stderr);
  assert.ok(stdout.includes(replayed.stdout));
  assert.match((await run(replays[1]!)).stdout, /701 cents were paid twice/u);
  write(`\n\n${shop(1000)}`);
  const mended = await run(replays[1]!);
  assert.deepEqual([mended.code, mended.stdout], [0, "No run has failed.\n"]);
  assert.match(mended.stderr, /^quorate: no failure in 1 run/u, "the replay is exact, although its line has moved");
});

test("shrinking does not turn a rare failure into a frequent one", async (t) => {
  const { run } = createProject(
    t,
    `await simulate({ ...SMALL, clients: [async (_q, { draw, violated }) =>
      violated(draw(fc.integer({ min: 0, max: 1000 })) < 800 ? "the usual bug" : "the rare bug")] });`,
  );
  assert.match((await run("shop.mjs --seeds 30 --jobs 1")).stdout, /the rare bug\n.* draws 800 /u);
});

test("a search without failures ends at its time, gives the file the totals, and leaves no folder", async (t) => {
  const { folder, run } = createProject(
    t,
    `const { runs, counts } = await simulate({ ...SMALL, conditions: ["refund"], clients: [async (_q, { hit }) => hit("sale")] });
    assert.equal(counts.sale, runs);
    assert.deepEqual([process.send, Object.keys(process.env).filter((name) => /SIMULATION/.test(name))], [undefined, []]);`,
  );
  const { code, stdout, stderr } = await run("shop.mjs --time 1s --jobs 1 --seed 50");
  assert.equal(code, 0, stderr);
  assert.match(
    stdout,
    /^shop\.mjs:4, seeds? 50.*\nsimulate: no failure in (\d+) run.*\n.*sale: \1\n.*never met: .*refund/u,
  );
  assert.ok(!existsSync(join(folder, "simulation-failures")));
});

const PROBLEMS = [
  { what: "the file is missing", line: "nothing.mjs", exit: 2, says: /nothing\.mjs cannot be read/u },
  { what: "there are two files", line: "shop.mjs shop.mjs", exit: 2, says: /pass one file/u },
  { what: "the time has no unit", line: "shop.mjs --time 60", exit: 2, says: /write 60s/u },
  { what: "the folder is a file", line: "shop.mjs --out shop.mjs", exit: 2, says: /cannot be saved in shop\.mjs/u },
  { what: "the file simulates nothing", code: "", exit: 2, says: /has ended before it called simulate\(\)/u },
  { what: "the file needs Jest", code: "describe();", exit: 2, says: /Jest[^]*describe is not defined/u },
  {
    what: "the saved run is none",
    line: "shop.mjs --replay shop.mjs",
    code: "await simulate(SMALL);",
    exit: 2,
    says: /is not a saved run/u,
  },
  {
    what: "the file fails by itself",
    code: 'await simulate(SMALL); throw new Error("no refund");',
    exit: 1,
    says: /failed outside of its simulations[^]*no refund/u,
  },
  {
    what: "all runs are skipped",
    code: "await simulate({ ...SMALL, begin: () => fc.pre(false) });",
    exit: 1,
    says: /^U13: fc\.pre has skipped/mu,
  },
];
for (const { what, line = "shop.mjs --seeds 3 --jobs 1", code = "", exit, says } of sampleRows(PROBLEMS, 4)) {
  test(`the exit code is ${exit} if ${what}`, async (t) => {
    const ended = await createProject(t, code).run(line);
    assert.match(ended.stdout + ended.stderr, says);
    assert.equal(ended.code, exit);
  });
}

test("a child of the file is refused, and writes nothing to its own descriptor 3", async (t) => {
  const { folder, run } = createProject(t, "await simulate(SMALL);");
  writeFileSync(
    join(folder, "runner.cjs"),
    `const stdio = ["ignore", "inherit", "inherit", require("fs").openSync("ledger", "w+")];
    require("child_process").spawnSync(process.execPath, ["shop.mjs"], { stdio });`,
  );
  const { code, stderr } = await run("runner.cjs --seeds 1");
  assert.equal(readFileSync(join(folder, "ledger"), "utf8"), "");
  assert.match(stderr, /let the test runner start no worker process/u);
  assert.equal(code, 2);
});

test("a run that hangs is killed, and named", async (t) => {
  const { folder } = createProject(t, "await simulate({ ...SMALL, begin() { for (;;); } });");
  const plan = { timeMs: 1, seedsMax: 1, firstSeed: 7, folder };
  const coordinator = new Coordinator(plan, { found() {}, print() {} });
  const jobs = new Jobs({ file: join(folder, "shop.mjs"), args: [] }, { release: RELEASE }, coordinator);
  t.after(() => jobs.kill());
  const ended = jobs.run(1);
  await until("the run has begun", () => coordinator.simulations.get("shop.mjs:4")?.seeds === 1);
  jobs.tick(120_000);
  await ended;
  assert.match(coordinator.problem!.message, /^seed 7 of shop\.mjs:4 has not ended after 2 min/u);
});

test("the jobs end if the command is killed", async (t) => {
  const { folder, start } = createProject(t, 'writeFileSync("pids", `${process.pid}`); await simulate(SMALL);');
  const child = start("shop.mjs --time 1h --jobs 1");
  const readPid = (): number => Number(readFileSync(join(folder, "pids"), "utf8"));
  await untilPrinted(child, /\d\d seeds/u);
  child.kill("SIGKILL");
  await until("the job has ended", () => !lives(readPid()));
});

releaseTest(
  "each job has its own database, and Ctrl-C prints the failures and leaves nothing",
  { skip: lacksPostgres },
  async (t) => {
    const { folder, start } = createProject(
      t,
      `import pg from "pg";
    async function query(url, sql) {
      const client = new pg.Client(url);
      await client.connect();
      return (await client.query(sql).finally(() => client.end())).rows;
    }
    await using db = await startPostgres({ setUp: (url) => query(url, "CREATE TABLE sales (id serial)") });
    appendFileSync("pids", process.pid + " ");
    await simulate({ ...SMALL, processes: { db }, clients: [async (_q, { violated, random }) => {
      const [{ id }] = await query("postgres://postgres@db/app", "INSERT INTO sales DEFAULT VALUES RETURNING id");
      if (id !== 1) violated("another run has used this database");
      if (random(0) < 0.5) violated("a sale is lost");
    }] });`,
    );
    const child = start("shop.mjs --time 1h --jobs 2");
    const ended = finished(child);
    await untilPrinted(child, /a sale is lost[^]*of 1 h, \d+ seeds, 1 failure/u);
    child.kill("SIGINT");
    const { code, stdout, stderr } = await ended;
    assert.equal(code, 1, stderr);
    assert.match(stdout, /1 distinct failure\n\nU1 in seed \d+: a sale is lost\n.*INSERT INTO sales[^]*Replay: /u);
    const pids = readFileSync(join(folder, "pids"), "utf8").trim().split(" ").map(Number);
    assert.deepEqual(pids.filter(lives), []);
    await until(
      "the databases are gone",
      () => !readdirSync(join(folder, "tmp")).some((name) => name.includes("-db-")),
    );
  },
);
