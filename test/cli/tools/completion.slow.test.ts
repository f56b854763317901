import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

import { lacks } from "../../deploy/files.ts";
import { finished, quorate } from "../../quorate/command.ts";

const home = mkdtempSync(join(tmpdir(), "quorate-completion-"));
after(() => rmSync(home, { recursive: true }));
writeFileSync(join(home, "backup.snap"), "");

for (const [shell, flags, setup] of [
  ["bash", "--norc", ":"],
  ["zsh", "-f", ":"],
  ["zsh", "-f", "autoload -U compinit; compinit -u -D"],
] as const) {
  const skip = process.platform !== "linux" || lacks(shell, "--version");
  test(`${shell} completes commands, options and files after "${setup}"`, { skip }, async () => {
    const { stdout: script } = await quorate(["completion", shell]);
    const terminal = spawn("script", ["-qfec", `${shell} ${flags} -i`, "/dev/null"], {
      cwd: home,
      env: { ...process.env, HOME: home, TERM: "dumb", SCRIPT: script },
    });
    const typed = ["quorate elec", "quorate kv ran", "quorate lock run --once", "quorate snapshot restore bac"];
    const start = `${setup}; quorate() { printf 'got<%s>\\n' "$*"; }; eval "$SCRIPT"`;
    terminal.stdin.write(`${start}\n${typed.join("\t\n")}\t\nexit\n`);
    const { stdout } = await finished(terminal);
    const got = [...stdout.matchAll(/got<([^%>]+)>/gu)].map(([, words]) => words);
    assert.deepEqual(got, ["elect", "kv range", "lock run --once-per", "snapshot restore backup.snap"], stdout);
  });
}
