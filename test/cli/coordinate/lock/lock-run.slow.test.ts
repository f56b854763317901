import assert from "node:assert/strict";
import { type ChildProcess, execSync, spawn } from "node:child_process";
import { once } from "node:events";
import { hostname } from "node:os";
import { createInterface } from "node:readline";
import { after, before, describe, test } from "node:test";

import { connect, freePorts, startTestCluster, type TestCluster } from "quorate";

import { IS_ABRIDGED } from "../../../abridged.ts";
import { until as untilTrue } from "../../../compat/processes.ts";
import { listProcesses } from "../../../../packages/cli/src/coordinate/lock/guard/process-table.ts";
import { lacks } from "../../../deploy/files.ts";
import { allGone, BIN, finished, quorate, runs } from "../../../quorate/command.ts";
import { startSecured } from "../../../server/security/cluster.ts";
import { until } from "../../../net/sockets.ts";
import { limitText } from "../../../real-time.ts";

/** A program that prints one line, beginning with its process id, and keeps running. */
const STAYS = `console.log(process.pid, "stays"); setInterval(() => {}, 1000);`;
/** A program that starts a detached child in its own session. The child ignores SIGTERM. */
const GRANDCHILD = `
  const { spawn } = require("node:child_process");
  const script = ${JSON.stringify(`process.on("SIGTERM", () => {}); ${STAYS}`)};
  spawn(process.execPath, ["-e", script], { stdio: "inherit", detached: true });`;

/**
 * A running `quorate` command without a terminal, in its own process group. Its output is read line
 * by line.
 */
class Running {
  readonly process: ChildProcess;
  readonly ended: ReturnType<typeof finished>;
  stderr = "";
  readonly #lines: AsyncIterator<string>;

  constructor(args: readonly string[], env: Readonly<Record<string, string>>) {
    this.process = spawn(process.execPath, [BIN, ...args], {
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
    this.ended = finished(this.process);
    this.process.stderr!.on("data", (text) => (this.stderr += text));
    this.#lines = createInterface({ input: this.process.stdout! })[Symbol.asyncIterator]();
  }

  async line(): Promise<string> {
    const { value, done } = await this.#lines.next();
    if (done === true) throw new Error(`it ended: ${(await this.ended).stderr}`);
    return value as string;
  }

  /** Reads the next line, and returns the process id at its start. */
  async pid(): Promise<number> {
    return Number.parseInt(await this.line(), 10);
  }
}

describe("quorate lock run", () => {
  let cluster: TestCluster;
  let env: Record<string, string>;
  const under = (name: string, script: string, ...options: readonly string[]): Running =>
    new Running(["lock", "run", name, ...options, "--", process.execPath, "-e", script], env);

  before(async () => {
    cluster = await startTestCluster({ nodes: 1 });
    env = { QUORATE_ENDPOINTS: cluster.endpoints.join(",") };
  });
  after(() => cluster.stop());

  test("a killed lock run takes its command along, with grandchildren in sessions of their own", async () => {
    const run = under("killed", GRANDCHILD);
    const pid = await run.pid();
    run.process.kill("SIGKILL");
    await allGone([pid]);
  });

  /** Shell scripts that print the id of a process that has none of the command's environment. */
  const HIDDEN = {
    "env -i": `exec env -i sh -c 'echo $$; exec sleep 600'`,
    "a process title": `exec perl -e '$| = 1; $0 = "w) Z 1"; print "$$\\n"; sleep 600'`,
    "an orphan that ignores SIGTERM": `env -i sh -c '(trap "" TERM; sleep 600 & echo $!)'; exec sleep 600`,
    "a daemon": `env -i setsid -f sh -c 'echo $$; exec sleep 600'; exec sleep 600`,
  };
  describe("after a forced release", { concurrency: true }, () => {
    for (const [index, [what, script]] of Object.entries(HIDDEN).entries()) {
      for (const atTerminal of IS_ABRIDGED ? [index % 2 === 1] : [false, true]) {
        const name = `${what}${atTerminal ? " at a terminal" : ""}`;
        test(`${name} is gone before the next holder runs`, { skip: process.platform !== "linux" }, async () => {
          await using connection = connect(cluster.endpoints);
          // The shell outlives `lock run`, because the end of a terminal would send SIGHUP.
          const line = `"${process.execPath}" "${BIN}" lock run "$NAME" -- sh -c "$SCRIPT"; echo $?; read end`;
          const [file, ...args] = atTerminal ? ["script", "-qfec", line, "/dev/null"] : ["sh", "-c", line];
          const shell = spawn(file, args, {
            detached: true,
            env: { ...process.env, ...env, NAME: name, SCRIPT: script },
          });
          const lines = createInterface({ input: shell.stdout })[Symbol.asyncIterator]();
          const pid = Number((await lines.next()).value);
          assert.ok(runs(pid));
          await connection.lock.forceRelease(name, { allHolders: true, reason: "test" });
          await connection.lock.acquire(name, { timeoutMs: 0 });
          assert.ok(!runs(pid));
          let last = "";
          while (!/^\d+$/.test(last)) last = (await lines.next()).value;
          assert.equal(last, "76");
          shell.stdin.end("\n");
          await once(shell, "exit");
        });
      }
    }
  });

  test("the command of a lock run that hangs is gone before the next holder runs", async () => {
    await using connection = connect(cluster.endpoints);
    const run = under("hangs", STAYS, "--ttl", "4s");
    const pid = await run.pid();
    run.process.kill("SIGSTOP");
    await connection.lock.acquire("hangs", { timeoutMs: 0 });
    const stillRuns = runs(pid);
    run.process.kill("SIGCONT");
    assert.deepEqual([stillRuns, (await run.ended).code], [false, 76]);
  });

  for (const [what, hidden, skip] of [
    ["/proc", "", lacks("ps", "-A")],
    ["/proc and ps", 'require("node:child_process").execFileSync = () => { throw new Error("no ps") };', false],
  ] as const) {
    test(`without ${what}, what a command leaves behind is killed`, { skip }, async () => {
      const patch = `import { createRequire } from "node:module"; const require = createRequire("/");
        const fs = require("node:fs"), { existsSync, readFileSync } = fs; ${hidden}
        fs.existsSync = (path) => path !== "/proc/self/stat" && existsSync(path);
        fs.readFileSync = (path, ...more) => /^.proc.[0-9]/.test(path) ? "" : readFileSync(path, ...more);`;
      const script = `(trap "" TERM; exec sh -c 'echo $$; exec sleep 600') & exec sleep 600`;
      const run = new Running(["lock", "run", what, "sh", "-c", script], {
        ...env,
        NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(patch).replaceAll("'", "%27")}`,
      });
      const pid = await run.pid();
      run.process.kill("SIGTERM");
      const { code, stderr } = await run.ended;
      assert.deepEqual([code, runs(pid), stderr.includes("neither /proc nor ps")], [143, false, hidden !== ""]);
    });
  }

  test("a guard that was killed is replaced", async () => {
    const run = new Running(["lock", "run", "guard", "env", "-i", "sh", "-c", "echo $$; exec sleep 600"], env);
    const pid = await run.pid();
    const findGuard = () => listProcesses().find((row) => row.parent === run.process.pid && row.pid !== pid)?.pid;
    const first = findGuard()!;
    process.kill(first, "SIGKILL");
    await until(() => ![first, undefined].includes(findGuard()));
    await until(() => run.stderr.includes("was replaced"));
    run.process.kill("SIGKILL");
    await until(() => !runs(pid));
  });

  test("without --, the command gets its own flags and the user's umask", async () => {
    const command = ["sh", "-c", 'echo "$(umask) $*"', "sh", "--quiet", "--json", "--", "--help"];
    const { stdout } = await quorate(["lock", "run", "--ttl", "9s", "flags", "--try", ...command], env);
    assert.equal(stdout, `${execSync("umask").toString().trim()} --quiet --json -- --help\n`);
  });

  test("a signal for the whole process group reaches the command once, and the exit code is the command's", async () => {
    const run = under(
      "signals",
      `let count = 0;
       process.on("SIGINT", () => { count += 1; console.log("INT", count); });
       process.on("SIGTERM", () => process.exit(40 + count));
       console.log("ready"); setInterval(() => {}, 1000);`,
    );
    assert.equal(await run.line(), "ready");
    process.kill(-run.process.pid!, "SIGINT");
    assert.equal(await run.line(), "INT 1");
    process.kill(-run.process.pid!, "SIGTERM");
    assert.equal((await run.ended).code, 41);
  });

  test("what a command leaves behind is gone before the lock is free, if a signal ended the command", async () => {
    const run = under("leftovers", `${GRANDCHILD} setInterval(() => {}, 1000);`);
    const pid = await run.pid();
    run.process.kill("SIGTERM");
    const [code] = await once(run.process, "exit");
    assert.ok(!runs(pid));
    assert.equal(code, 143);
  });

  test("a resized terminal does not end the wait for a lock, a request to end does; nobody waits with --try", async () => {
    const holder = under("busy", STAYS);
    const pid = await holder.pid();
    const waiter = under("busy", STAYS, "--timeout", limitText(60));
    await using connection = connect(cluster.endpoints);
    await untilTrue("the waiter is queued", async () => (await connection.lock.describe("busy")).waiterCount > 0);
    const ofWaiter = (list: string): boolean =>
      JSON.parse(list).locks.some(({ waiters }: { waiters: { holder: string }[] }) =>
        waiters.some(({ holder: who }) => who.startsWith(`${hostname()}:${waiter.process.pid} `)),
      );
    assert.ok(ofWaiter((await quorate(["lock", "list", "--json"], env)).stdout));
    waiter.process.kill("SIGWINCH");
    const tried = await quorate(["lock", "run", "busy", "--try", "--", "true"], env);
    assert.equal(tried.code, 75);
    assert.match(tried.stderr, new RegExp(`busy is busy: ${hostname()}:${holder.process.pid} .* has held it for`));
    assert.equal(waiter.process.exitCode, null);
    waiter.process.kill("SIGTERM");
    assert.equal((await waiter.ended).code, 143);

    const listed = await quorate(["lock", "list"], env);
    assert.match(listed.stdout, /lock +state +holder +for +left +token +session +deadline\nbusy +held /);
    // The arguments of a command may hold passwords.
    assert.match(listed.stdout, new RegExp(`${hostname()}:${holder.process.pid} node  `));
    const sessions = await quorate(["session", "list"], env);
    assert.match(sessions.stdout, new RegExp(`\\n\\d+ +${hostname()}:${holder.process.pid} .* ago .* busy\\n`));

    const released = await quorate(["lock", "release", "busy", "--force"], env);
    assert.equal(released.code, 0, released.stderr);
    assert.match(released.stderr, /fencing tokens/);
    assert.equal((await holder.ended).code, 76);
    assert.match(holder.stderr, /the lock was revoked/);
    assert.ok(!runs(pid));
  });

  test("a wall clock that is set ahead stops the command only until the log has confirmed the lock", async () => {
    const patch =
      "const real = Date.now; let aheadMs = 0; Date.now = () => real() + aheadMs; process.on('SIGUSR2', () => { aheadMs += 60000; });";
    const run = new Running(
      [
        ...["lock", "run", "clock", "--", process.execPath, "-e"],
        'process.on("SIGUSR2", () => {}); process.on("SIGCONT", () => process.exit(9)); console.log("ready"); setInterval(() => {}, 1000);',
      ],
      { ...env, NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(patch)}` },
    );
    assert.equal(await run.line(), "ready");
    run.process.kill("SIGUSR2");
    const { code, stderr } = await run.ended;
    assert.equal(code, 9, stderr);
  });

  test("an elected command runs again after its machine lost the election, until it ends by itself", async () => {
    const run = new Running(["elect", "boss", "--ttl", "2s", "--", process.execPath, "-e", STAYS], env);
    const first = await run.pid();
    await quorate(["lock", "release", "boss", "--force"], env);
    const second = await run.pid();
    assert.ok(!runs(first));
    process.kill(second, "SIGTERM");
    assert.equal((await run.ended).code, 143);
    assert.match(run.stderr, /the lock was revoked/);
  });

  test("commands that wait for a lock keep waiting after their sessions have expired", async () => {
    await using connection = connect(cluster.endpoints);
    const holder = under("queue", STAYS);
    const pid = await holder.pid();
    const waiters = [
      ["elect", "queue"],
      ["lock", "run", "queue", "--timeout", limitText(60)],
      ["lock", "run", "queue", "--once-per", "24h"],
    ].map((args) => new Running([...args, "--ttl", "2s", "--", "echo", "runs"], env));
    const countWaiters = async (): Promise<number> => (await connection.lock.describe("queue")).waiters.length;
    await untilTrue("all wait", async () => (await countWaiters()) >= waiters.length);
    // A stopped process does not renew its session, like a machine without a network.
    for (const waiter of waiters) waiter.process.kill("SIGSTOP");
    await untilTrue("their sessions have expired", async () => (await countWaiters()) === 0);
    for (const waiter of waiters) waiter.process.kill("SIGCONT");
    process.kill(pid, "SIGTERM");
    for (const waiter of waiters) {
      const { code, stdout, stderr } = await waiter.ended;
      assert.deepEqual([code, stdout], [0, "runs\n"], stderr);
    }
  });

  test("once per period: a run that failed does not count, a successful one does, on every machine", async () => {
    const run = (script: string): Promise<{ code: number | null; stdout: string; stderr: string }> =>
      quorate(["lock", "run", "daily", "--once-per", "24h", "--", "sh", "-c", script], env);
    assert.equal((await run("echo runs; exit 3")).code, 3);
    assert.equal((await run("echo runs")).stdout, "runs\n");
    const skipped = await run("echo runs");
    assert.deepEqual([skipped.code, skipped.stdout], [0, ""]);
    assert.match(skipped.stderr, /daily has already run in this period, at \S+ on \S+:\d+/);
  });

  test("once per period: a machine waits for a long run elsewhere, and ends with 0 once that has succeeded", async () => {
    const holder = new Running(
      [
        ...["lock", "run", "long", "--once-per", "24h", "--", process.execPath, "-e"],
        'process.on("SIGUSR2", () => process.exit(0)); console.log("runs"); setInterval(() => {}, 1000);',
      ],
      env,
    );
    assert.equal(await holder.line(), "runs");
    // In the waiting process, the default time limit of 10 s passes in a moment.
    const patch =
      "import timers from 'node:timers'; const real = timers.setTimeout; timers.setTimeout = (run, ms, ...rest) => real(run, ms === 10000 ? 300 : ms, ...rest);";
    const waiter = new Running(
      ["lock", "run", "long", "--once-per", "24h", "--ttl", "20s", "--", "echo", "runs again"],
      { ...env, NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(patch)}` },
    );
    const claims = new Set<number>();
    await using connection = connect(cluster.endpoints);
    await untilTrue("the waiter has queued three times", async () => {
      for (const { queuedAtMs } of (await connection.lock.describe("long")).waiters) claims.add(queuedAtMs);
      return claims.size >= 3 || waiter.process.exitCode !== null;
    });
    holder.process.kill("SIGUSR2");
    assert.equal((await holder.ended).code, 0);
    const { code, stdout, stderr } = await waiter.ended;
    assert.deepEqual([code, stdout], [0, ""], stderr);
    assert.match(stderr, /^quorate: long has already run in this period, at \S+ on \S+\n$/);
  });

  test("a command that cannot be started ends with 127, and the lock is free", async () => {
    assert.equal((await quorate(["lock", "run", "none", "--", "no-such-command"], env)).code, 127);
    assert.equal((await quorate(["lock", "run", "none", "--try", "--", "true"], env)).code, 0);
  });

  test(
    "at a terminal, the command can read it, and gets one Ctrl-C",
    { skip: process.platform !== "linux" },
    async () => {
      const script = `
      let count = 0;
      process.on("SIGINT", () => { count += 1; console.log("INT " + count); });
      require("node:readline").createInterface({ input: process.stdin }).on("line", (line) => {
        console.log("read " + line + " " + count);
        process.exit(7);
      });
      console.log("ready");`;
      const command = `exec ${process.execPath} ${BIN} lock run tty -- ${process.execPath} -e '${script.replaceAll("\n", " ")}'`;
      const terminal = spawn("script", ["-qfec", command, "/dev/null"], {
        env: { ...process.env, ...env },
        stdio: ["pipe", "pipe", "inherit"],
      });
      const lines = createInterface({ input: terminal.stdout })[Symbol.asyncIterator]();
      const until = async (wanted: RegExp): Promise<void> => {
        for (;;) {
          const { value, done } = await lines.next();
          assert.ok(done !== true, `the terminal closed before ${String(wanted)}`);
          if (wanted.test(value as string)) return;
        }
      };
      const exit = once(terminal, "exit");
      await until(/ready/);
      terminal.stdin.write("\x03");
      await until(/INT 1/);
      terminal.stdin.write("hello\n");
      await until(/read hello 1/);
      assert.deepEqual(await exit, [7, null]);
    },
  );
});

test("an elected command runs again after no node has accepted its token for a while", async (context) => {
  const cluster = await startSecured(1);
  context.after(() => cluster.stop());
  const { endpoints, trustOnly: tls } = cluster;
  const token = cluster.addToken("worker", { lock: ["boss"] });
  await using client = connect({ endpoints, tls, token });
  // The node reads the changed file a little later.
  await untilTrue("the token counts", async () => (await client.lock.describe("boss").catch(() => null)) !== null);
  const run = new Running(["elect", "boss", "--ttl", "2s", "--", process.execPath, "-e", STAYS], {
    QUORATE_ENDPOINTS: endpoints.join(","),
    QUORATE_TLS: tls,
    QUORATE_TOKEN: token,
  });
  const first = await run.pid();
  const restoreToken = cluster.removeToken("worker");
  await allGone([first]);
  const countRefusals = (): number => Number(cluster.nodes[0]!.status()["refused-denied"]);
  const countBefore = countRefusals();
  await until(() => countRefusals() > countBefore + 2 || run.process.exitCode !== null);
  restoreToken();
  const second = await run.pid();
  process.kill(second, "SIGTERM");
  assert.equal((await run.ended).code, 143);
});

test("without a cluster, lock run says so and ends with 69", async () => {
  const [port] = await freePorts(1);
  const ended = await quorate(["lock", "run", "a", "--endpoints", `127.0.0.1:${port}`, "--", "true"]);
  assert.equal(ended.code, 69);
  assert.match(ended.stderr, /^quorate: no cluster: .*quorate up/);
});
