/** Runs docs/operating/cores.md with real processes. `test/cluster/machines.release.test.ts` has the long failures. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { BIN, finished } from "../quorate/command.ts";
import { limitText } from "../real-time.ts";
import { exampleFile, lacks, readExample } from "./files.ts";

/** The last two nodes of a machine start like the second, and would double the cost. */
const NODES_PER_MACHINE = 2;

const page = readFileSync(new URL("../../docs/operating/cores.md", import.meta.url), "utf8");
const [prepare, install, add, restart, awaitRestart] = [...page.matchAll(/```sh\n([^]*?)```/gu)].map(
  ([, text]) => text,
);

function settingsOf(name: string): string[] {
  const lines = readExample("quorate@.service").replaceAll("%i", "$id").split("\n");
  return lines.filter((line) => line.startsWith(`${name}=`)).map((line) => line.slice(name.length + 1));
}

function source(file: string): string {
  return file.startsWith("-") ? `[ ! -e ${file.slice(1)} ] || . ${file.slice(1)}` : `. ${file}`;
}

/** Takes the place of systemd: it starts or restarts the command of the unit as a job of the shell. */
const SYSTEMCTL = `systemctl() {
  for unit in "$@"; do
    [[ $unit == quorate@* ]] || continue
    id=\${unit#quorate@}
    if [ "$1" = restart ]; then kill "$(cat $id.pid)"; wait "$(cat $id.pid)"; fi
    mkdir -p /var/lib/${settingsOf("StateDirectory")[0]}
    (
      unset QUORATE_TLS QUORATE_ENDPOINTS
      set -a
      ${[...settingsOf("Environment"), ...settingsOf("EnvironmentFile").map(source)].join("\n")}
      exec ${settingsOf("ExecStart")[0]!.replace("/usr/local/bin/", "")} >&2
    ) &
    echo $! > $id.pid
  done
}`;

const SCRIPT = `trap 'kill -9 $(jobs -p) 2> /dev/null || true' EXIT
${SYSTEMCTL}
machine=1
${prepare}
for machine in 1 2 3; do\n${install}done
${add}
quorate kv put --keyspace orders 17 paid --timeout 60s
machine=2
${restart}
${awaitRestart}
kill -9 $(cat 1?.pid)
quorate kv get --keyspace orders 17 --timeout 60s
quorate kv put greeting hello --timeout 60s
quorate status --timeout ${limitText(2)}`;

test(
  "the page and the unit start three machines, restart one, and survive the loss of another",
  { skip: lacks("install", "--version") },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-cores-"));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    symlinkSync(BIN, join(folder, "quorate"));
    symlinkSync(exampleFile(""), join(folder, "deploy"));
    const ports = await freePorts(12);
    const script = SCRIPT.replaceAll(/\/(etc|var)\//gu, (path) => `${folder}/machine-$machine${path}`)
      .replaceAll("..4}", `..${NODES_PER_MACHINE}}`)
      .replaceAll(/,\d(\d)=[\d.:]+/gu, (peer, node) => (node <= NODES_PER_MACHINE ? peer : ""))
      .replaceAll(
        /10\.0\.0\.(\d):740(\d)/gu,
        (_, machine, node) => `127.0.0.1:${ports[4 * (machine - 1) + (node - 1)]}`,
      )
      .replaceAll(/--timeout (60s|10m)/gu, `--timeout ${limitText(60)}`)
      .replaceAll(" --owner=quorate", "");
    assert.doesNotMatch(script, /10\.0\.0\./u);
    const env = { ...process.env, PATH: `${folder}:${process.env["PATH"]}` };
    const { code, stdout, stderr } = await finished(spawn("bash", ["-ec", script], { cwd: folder, env }));
    assert.equal(code, 0, `${stdout}\n${stderr}`);
    t.diagnostic(stdout);
    const findAll = (pattern: RegExp): string[] => [...stdout.matchAll(pattern)].map(([, found]) => found!).sort();
    assert.equal(findAll(/^(\d)\d +up +machine-\1 /gmu).length, 3 * NODES_PER_MACHINE);
    assert.match(stdout, /^paid$/mu);
    assert.deepEqual(findAll(/ (\d\d) +\d+ +(?:leader|follower) /gu), ["21", "31"]);
    assert.equal(findAll(/ (unreachable) /gu).length, NODES_PER_MACHINE);
  },
);
