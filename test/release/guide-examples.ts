import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, test } from "node:test";
import { freePorts } from "quorate";

import { releaseTest } from "../abridged.ts";
import { quorate, type Up } from "../quorate/command.ts";
import { ROOT, runIn } from "./installed.ts";

/** Returns the contents of all fenced code blocks of a page in one language. */
function blocks(page: string, language: string): string[] {
  const text = readFileSync(join(ROOT, page), "utf8");
  return [...text.matchAll(new RegExp(`\`\`\`${language}\\n([\\s\\S]*?)\`\`\``, "g"))].map((match) => match[1]!);
}

/** The real `npx` takes longer than most commands. The README and the daily job run with it. */
const QUICK_NPX = 'npx() { "node_modules/.bin/$1" "${@:2}"; }';

/** A folder in which the package is installed, and a cluster that its command started there. */
export interface Installed {
  readonly folder: string;
  /** Name of the tarball that was installed. */
  readonly tarball: string;
  readonly bin: string;
  readonly cluster: Up;
}

/** Tests the commands and JavaScript programs of the guides in the folder in which the package is installed. */
export function testGuides(installed: () => Installed): void {
  /** Runs a block of commands as a reader would, and stops at the first one that fails. */
  const pasted = async (script: string): Promise<string> => {
    const { cluster, folder } = installed();
    const prologue = `export QUORATE_ENDPOINTS=${cluster.endpoints}\n${QUICK_NPX}`;
    const ended = await runIn(folder, "bash", "-ec", `${prologue}\n${script}`);
    assert.equal(ended.code, 0, `${script}\n${ended.stdout}${ended.stderr}`);
    return ended.stdout;
  };

  describe("every example does what its page says, where the release is installed", () => {
    const pages = ["docs/guide/locks.md", "docs/guide/keys.md", "docs/operating/backups.md"];
    const commands = pages.flatMap((page) => blocks(page, "sh")).filter((block) => block.includes("npx quorate"));

    test("the console session prints what it shows", async () => {
      const { cluster, bin } = installed();
      const [session] = blocks("docs/guide/keys.md", "console");
      assert.ok(session !== undefined);
      const steps = session.split(/^\$ /m).filter((step) => step !== "");
      assert.ok(steps.length >= 4);
      for (const step of steps) {
        const [command, ...shown] = step.trimEnd().split("\n");
        const [npx, name, ...args] = command!.split(" ");
        assert.deepEqual([npx, name], ["npx", "quorate"]);
        const ended = await quorate(args, { QUORATE_ENDPOINTS: cluster.endpoints }, bin);
        // The number of earlier changes is not always the same.
        const withoutRevision = (text: string): string => text.replace(/revision \d+/u, "revision");
        assert.equal(withoutRevision(ended.stdout.trimEnd()), withoutRevision(shown.join("\n")), command);
      }
    });

    test("the embedded counter prints what its page says, and keeps its count", async () => {
      const { folder } = installed();
      const [counter, ...others] = blocks("docs/guide/your-own-machine.md", "js");
      assert.ok(counter !== undefined && others.length === 0);
      writeFileSync(join(folder, "counter.mjs"), counter);
      const counted = await runIn(folder, process.execPath, "counter.mjs");
      assert.equal(counted.stdout, "count is 1\ncount is 3\ncount is 6\n", counted.stderr);
      const again = await runIn(folder, process.execPath, "counter.mjs");
      assert.equal(again.stdout, "count is 7\ncount is 9\ncount is 12\n", again.stderr);
    });

    test("the lock outlives the leader's process, as the tour says", async () => {
      const script = commands.shift()!;
      // However slow the machine is, the leader must be killed while the command holds the lock.
      const output = await pasted(
        script
          .replace("sleep 60", "until [ -e tour-is-over ]; do sleep 0.1; done")
          .replace(/^kill/mu, "until npx quorate lock list | grep -q held; do sleep 0.2; done\nkill")
          .replace(/^wait$/mu, "touch tour-is-over\nwait"),
      );
      assert.match(output, /token \d+/);
      assert.match(output, /demo +held/);
      assert.match(output, /done/);
    });

    releaseTest("the daily job runs on one of three machines, and once a day", async () => {
      const { bin, folder } = installed();
      const [serve] = blocks("docs/guide/schedules.md", "bash");
      const [crontab] = blocks("docs/guide/schedules.md", "crontab");
      const ports = await freePorts(3);
      const local = (text: string): string =>
        text.replaceAll(/10\.0\.0\.(\d):7401/gu, (_, machine) => `127.0.0.1:${ports[Number(machine) - 1]}`);
      const servers = [1, 2, 3].map((id) => {
        const script = local(serve!).replace("--id 1 --data data", `--id ${id} --data machine-${id}`);
        // The shell must become the server, so that the test can end it.
        return spawn("bash", ["-c", script.replace("npx quorate", `exec "${process.execPath}" "${bin}"`)], {
          cwd: folder,
          stdio: "ignore",
        });
      });
      const ended = servers.map((server) => once(server, "exit"));
      try {
        writeFileSync(join(folder, "nightly.sh"), "#!/bin/sh\necho ran >> nightly.log\n", { mode: 0o755 });
        const lines = local(crontab!).trim().split("\n");
        const settings = lines.slice(0, -1).map((line) => line.replace("PATH=", `PATH=${dirname(process.execPath)}:`));
        const command = lines.at(-1)!.split(" ").slice(5).join(" ").replace("/srv/app", folder);
        const cron = (): ReturnType<typeof runIn> =>
          runIn(folder, "env", "-i", `HOME=${folder}`, ...settings, "/bin/sh", "-c", command);
        // Three machines at 3:00, and one of them at 4:00.
        for (const run of [...(await Promise.all([cron(), cron(), cron()])), await cron()]) {
          assert.deepEqual(run, { code: 0, stdout: "", stderr: "" });
        }
        assert.equal(readFileSync(join(folder, "nightly.log"), "utf8"), "ran\n");
      } finally {
        for (const server of servers) server.kill("SIGTERM");
        await Promise.all(ended);
      }
    });

    test("all other commands work as they are", async () => {
      assert.ok(commands.length >= 3);
      const output = await pasted(commands.join("\n"));
      assert.match(output, /write the report[\s\S]*clean up/);
      for (const file of ["all.ndjson", "backup.snap", "restored"])
        assert.ok(existsSync(join(installed().folder, file)), file);
    });
  });
}
