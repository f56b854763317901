import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { PrintedLines } from "../examples/chat-servers.ts";
import { NPM_FLAGS, ROOT, runIn, succeeds } from "./installed.ts";

const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
const TARBALL = `/tmp/quorate-${version}.tgz`;
export const README: string = readFileSync(join(ROOT, "README.md"), "utf8");
export const FIRST_SCREEN: string = README.slice(0, README.indexOf("\n## "));

/** What the reader does: run a `command` or a whole `script`, save a `file` with a `text`, or make a `call` from a client. */
type Step =
  | { readonly command: string }
  | { readonly script: string }
  | { readonly file: string; readonly text: string }
  | { readonly call: string };

/** What the script with `curl` prints: a fencing token, and the reply to the release. */
export const LEASE_OUTPUT: RegExp = /^[1-9]\d*\n\{"released":true\}\n?$/u;
export const skipWithoutCurl: string | false =
  ["curl", "jq"].some((name) => spawnSync(name, ["--version"]).error) && "needs curl and jq";

/** Returns the steps in the order of the page. A file comes first in its paragraph, although its text follows. */
export function stepsOf(page: string): Step[] {
  const steps: Step[] = [];
  for (const { 0: found, groups, index } of page.matchAll(
    /```(?<language>\w+)\n(?<block>[^]*?)```|`(?<code>[^`\n]+)`/gu,
  )) {
    const { language, block, code = "" } = groups!;
    // The links in the table of tests name commands for a clone.
    if (page[index - 1] === "[") continue;
    if (language === "sh")
      steps.push(
        ...block!
          .trim()
          .split("\n")
          .map((line) => ({ command: line.replace(/ +#.*/u, "") })),
      );
    else if (language === "bash") steps.push({ script: block! });
    else if (page.endsWith("Save this as ", index))
      steps.push({ file: code, text: /```\w+\n([^]*?)```/u.exec(page.slice(index + found.length))![1]! });
    else if (/^(?:npm|npx|node) /u.test(code)) steps.push({ command: code });
    else if (code.startsWith("await q.")) steps.push({ call: code });
  }
  return steps;
}

/** Times and revisions may change with any release. */
export async function failsAsShown(folder: string, command: string): Promise<void> {
  const mask = (text: string): string => text.replaceAll(/[\d.]*\d/gu, "#");
  const [, shown] = /```text\n([^]*?)\n```/u.exec(README)!;
  const { code, stdout } = await runIn(folder, "env", "-u", "NODE_TEST_CONTEXT", ...command.split(" "));
  assert.equal(code, 1, stdout);
  for (const line of shown!.split("\n")) assert.ok(mask(stdout).includes(mask(line.trim())), `${line}\n${stdout}`);
}

/** A few seeds take the place of the README's ten minutes. */
async function searchFindsBug(folder: string, command: string): Promise<void> {
  const args = command.replace(/--time \S+/u, "--seeds 4").split(" ");
  const { code, stdout, stderr } = await runIn(folder, "env", "-u", "NODE_TEST_CONTEXT", ...args);
  assert.equal(code, 1, stdout + stderr);
  assert.match(stdout, /^U1 in seed \d+: an order was charged twice$/mu);
}

/** @param source - returns what `npm install` gets in place of the README's tarball. */
export function testReadme(sourceName: string, source: () => string): void {
  test(
    `the README works from top to bottom in one folder, from ${sourceName}`,
    { skip: skipWithoutCurl },
    async (t) => {
      const folder = mkdtempSync(join(tmpdir(), "quorate-readme-"));
      const [ports, etcdPorts] = await freePorts(6).then((free) => [free.slice(0, 3), free.slice(3)] as const);
      const local = (text: string): string => text.replaceAll(/\b740([123])\b/gu, (_, node) => `${ports[node - 1]}`);
      let stop = async (): Promise<unknown> => null;
      t.after(() => stop().then(() => rmSync(folder, { recursive: true })));
      const up = async (flags: string[]): Promise<void> => {
        await stop();
        const args = [
          "up",
          "--ports",
          ports.join(),
          ...flags.flatMap((flag) => (flag === "--etcd" ? [flag, etcdPorts.join()] : flag)),
        ];
        // Ctrl-C reaches the whole process group, but this signal would reach only npx.
        const child = spawn("node_modules/.bin/quorate", args, {
          cwd: folder,
          env: { ...process.env, NODE_OPTIONS: "" },
          stdio: ["ignore", "pipe", "inherit"],
        });
        const ended = once(child, "exit");
        stop = () => (child.kill("SIGINT"), ended);
        await new PrintedLines(child).find("Ctrl-C");
      };
      const call = (code: string): Promise<string> => {
        const program = `import { connect } from "quorate";
        const q = connect("${local("127.0.0.1:7401")}"); console.log(${code}); await q.close();`;
        writeFileSync(join(folder, "call.mjs"), program);
        return succeeds(folder, process.execPath, "call.mjs");
      };
      const run = (command: string, cwd = folder): Promise<string> => {
        const [program, ...args] = command.split(" ").map((word) => (word === TARBALL ? source() : word));
        return succeeds(cwd, program!, ...args, ...(command.startsWith("npm install") ? NPM_FLAGS : []));
      };

      // Keeps npm from installing into a folder above.
      writeFileSync(join(folder, "package.json"), "{}");
      const printed: string[] = [];
      // The commands for a clone are left to readme-in-clone.slow.test.ts and `installRelease`.
      const steps = [
        ...stepsOf(local(FIRST_SCREEN)).filter((step) => "file" in step),
        ...stepsOf(local(README.slice(FIRST_SCREEN.length).replace(/^npm ci .*\n/mu, ""))),
      ];
      for (const step of steps) {
        if ("file" in step) writeFileSync(join(folder, step.file), step.text);
        else if ("script" in step) assert.match(await succeeds(folder, "bash", "-ec", step.script), LEASE_OUTPUT);
        else if ("call" in step) printed.push(await call(step.call));
        else if (step.command.startsWith("npx quorate up")) await up(step.command.split(" ").slice(3));
        else if (step.command.startsWith("npx quorate simulate")) await searchFindsBug(folder, step.command);
        else if (step.command.startsWith("node --test")) await failsAsShown(folder, step.command);
        else if (step.command.startsWith("node ")) printed.push(await run(step.command));
        else await run(step.command);
      }
      assert.deepEqual(printed, ["sold 6\n", "1\n", "written: true\n"]);
      const key = JSON.stringify({ key: btoa("report") });
      const fromEtcd = await fetch(`http://127.0.0.1:${etcdPorts[0]}/v3/kv/range`, { method: "POST", body: key });
      assert.match(await fromEtcd.text(), new RegExp(btoa("done")));

      // The next day, an `up` without flags has all of it.
      await up([]);
      const calls = steps.flatMap((step) => ("call" in step ? [step.call] : []));
      assert.equal(await call(calls.join()), "2\n");
      assert.equal(await run("node client.mjs"), "sold 2\n");

      // The project of `init` needs nothing of the installation that wrote it.
      await stop();
      rmSync(join(folder, "node_modules"), { recursive: true });
      for (const command of ["npm install", "npm test"]) await run(command, join(folder, "shop"));
    },
  );
}
