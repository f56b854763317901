/** Nothing hangs, and nothing stays behind. Each test has a temporary folder of its own, in which its servers run. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readdirSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { findFailure, startPostgres, startRedis } from "quorate/sim";
import { sampleRows } from "../../abridged.ts";
import { until } from "../../../bench/sites/local-sites.ts";
import { REDIS } from "../../../sim/src/simulate/databases/redis/server.ts";
import { CALM, connectPostgres, connectRedis, lacksPostgres, lacksRedis, query, runOnce } from "./servers.ts";

const BUSY_PROGRAM = fileURLToPath(new URL("services/busy.mjs", import.meta.url));

const SERVERS = [
  {
    name: "Postgres",
    start: startPostgres,
    skip: lacksPostgres,
    ping: () => query("SELECT 2"),
    loop: () => query("DO $$ BEGIN LOOP END LOOP; END $$"),
    // The function takes its argument for an address.
    die: () => query("CREATE FUNCTION die(int) RETURNS int AS 'textlen' LANGUAGE internal; SELECT die(0)"),
  },
  {
    name: "Redis",
    start: startRedis,
    skip: lacksRedis,
    ping: () => connectRedis().get("key"),
    loop: () => connectRedis().eval("while true do end", 0),
    die: () => connectRedis().shutdown("NOSAVE"),
  },
];

function setVariable(t: TestContext, name: string, value: string): void {
  const before = process.env[name];
  process.env[name] = value;
  t.after(() => (before === undefined ? delete process.env[name] : (process.env[name] = before)));
}

function useOwnFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-endings-"));
  // As root, Postgres runs as another user.
  chmodSync(folder, 0o755);
  setVariable(t, "TMPDIR", folder);
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

function findProcessesIn(folder: string): string[] {
  return readdirSync("/proc").filter((pid) => {
    try {
      return readlinkSync(`/proc/${pid}/cwd`).startsWith(folder);
    } catch {
      return false; // not a process, or one that has ended
    }
  });
}

const findLeftovers = (folder: string): string[] => [
  ...readdirSync(folder).filter((name) => name.startsWith("quorate-db-")),
  ...findProcessesIn(folder),
];

for (const { name, start, skip, ping, loop, die } of SERVERS) {
  test(`${name} serves further runs after an endless statement and after its death`, { skip }, async (t) => {
    const folder = useOwnFolder(t);
    const db = await start({ timeoutMs: 3000 });
    t.after(() => db.stop());
    await assert.rejects(runOnce(db, loop), {
      code: "DEADLINE",
      message: new RegExp(
        `seed 1, the ${name} "db" has worked for 3 real seconds \\(at client 1's (DO|EVAL) .*timeoutMs`,
        "u",
      ),
    });
    await assert.rejects(runOnce(db, die), {
      code: "CLOSED",
      message: /\(at client 1's (CREATE|SHUTDOWN) .* Its log ends with:/u,
    });
    await runOnce(db, ping);
    assert.deepEqual(findProcessesIn(folder), []);

    await db.stop();
    assert.deepEqual(findLeftovers(folder), []);
    await assert.rejects(runOnce(db, ping), { code: "CLOSED", message: /was stopped/u });
  });

  test(`a failing setUp of ${name} is the cause of the error, and leaves nothing`, { skip }, async (t) => {
    const folder = useOwnFolder(t);
    const cause = new Error("no such migration");
    await assert.rejects(start({ setUp: () => Promise.reject(cause) }), {
      code: "BAD_OPTION",
      message: `start${name}: setUp has failed: no such migration`,
      cause,
    });
    assert.deepEqual(findLeftovers(folder), []);
  });

  for (const phase of sampleRows(["statement", "setUp"])) {
    test(`${name} and its folder go if the test is killed during a ${phase}`, { skip }, async (t) => {
      const folder = useOwnFolder(t);
      const child = spawn(process.execPath, [BUSY_PROGRAM, name, phase], { stdio: ["ignore", "pipe", "inherit"] });
      t.after(() => child.kill("SIGKILL"));
      assert.equal(String(await Promise.race([once(child.stdout, "data"), once(child, "exit")])), "busy\n");
      assert.notDeepEqual(findProcessesIn(folder), []);
      child.kill("SIGKILL");
      await until("the end of the server", () => findLeftovers(folder).length === 0);
    });
  }
}

test(
  "a connection may close just after setUp has returned, and one that stays open gets a warning",
  { skip: lacksPostgres },
  async (t) => {
    const write = t.mock.method(process.stderr, "write", () => true);
    const errors: string[] = [];
    const connect = async (url: string, name: string) =>
      (await connectPostgres(url)).once("error", () => errors.push(name));
    const db = await startPostgres({
      async setUp(url) {
        await connect(url, "forgotten");
        const late = await connect(url, "late");
        void late.query("SELECT pg_sleep(0.1)").then(
          () => late.end(),
          () => errors.push("late"),
        );
      },
    });
    await db.stop();
    assert.deepEqual(errors, ["forgotten"]);
    assert.match(String(write.mock.calls[0]?.arguments[0]), /setUp has left a connection open/u);
  },
);

test("a missing server or compiler is named, with the command that installs it", { skip: lacksRedis }, async (t) => {
  const [folder, program] = [useOwnFolder(t), REDIS.findProgram()!];
  setVariable(t, "PATH", folder);
  await assert.rejects(startRedis(), { code: "BAD_OPTION", message: /not installed.* apt-get install redis-server$/u });
  symlinkSync(program, join(folder, "redis-server"));
  await assert.rejects(startRedis(), { code: "BAD_OPTION", message: /C compiler.* apt-get install gcc libc6-dev$/u });
});

test(
  "a Postgres that only root may run is refused, with advice",
  { skip: lacksPostgres || (process.getuid!() !== 0 && "needs root") },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-private-"));
    t.after(() => rmSync(folder, { recursive: true }));
    for (const name of ["postgres", "initdb"]) writeFileSync(join(folder, name), "#!/bin/sh\n", { mode: 0o755 });
    setVariable(t, "PATH", `${folder}:${process.env["PATH"]}`);
    await assert.rejects(startPostgres(), {
      code: "BAD_OPTION",
      message: /EACCES.* as the user nobody.* outside root's home/u,
    });
  },
);

test("a database refuses a second name and a wrong option", { skip: lacksRedis }, async (t) => {
  const db = await startRedis();
  t.after(() => db.stop());
  await assert.rejects(findFailure({ ...CALM, processes: { one: db, other: db } }), {
    code: "BAD_OPTION",
    message: /"one" and "other" are the same database/u,
  });
  await assert.rejects(startRedis({ timeoutMs: 0 }), { message: /timeoutMs/u });
});
