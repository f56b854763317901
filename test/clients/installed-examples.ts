/** Installs copies of both clients outside of the checkout, and prepares the example of each README. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CLIENTS, type Language, OFFLINE, run } from "./programs.ts";

/** Debian's Python has pip and setuptools, so it installs a package without a registry. */
const SYSTEM_PYTHON = "/usr/bin/python3";

function blockOf(language: Language, kind: string): string {
  const readme = readFileSync(join(CLIENTS, language, "README.md"), "utf8");
  return new RegExp(`\`\`\`${kind}\\n([^]*?)\`\`\``, "u").exec(readme)![1]!;
}

function replace(text: string, replacements: Readonly<Record<string, string>>): string {
  for (const [old, replacement] of Object.entries(replacements)) {
    assert.ok(text.includes(old), `the README has ${old}`);
    text = text.replace(old, replacement);
  }
  return text;
}

/** Each example holds the lock with the name of its language, for ten times `ttlMs`. */
export async function installedExamples(endpoints: readonly string[], ttlMs: number) {
  const root = mkdtempSync(join(tmpdir(), "quorate-installed-clients-"));
  const cwd = join(root, "project");
  const packages = join(root, "site-packages");
  mkdirSync(cwd);
  cpSync(CLIENTS, join(root, "quorate/clients"), { recursive: true });
  const env = { ...OFFLINE, QUORATE: join(root, "quorate"), PYTHONPATH: packages };
  const nodes = { '"127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"': JSON.stringify(endpoints).slice(1, -1) };

  const go = replace(blockOf("go", "go"), {
    ...nodes,
    '"report"': '"go"',
    "5 * time.Second": `${ttlMs} * time.Millisecond`,
    "50 * time.Second": `${10 * ttlMs} * time.Millisecond`,
  });
  writeFileSync(join(cwd, "main.go"), go);
  await run(["sh", "-ec", `go mod init example\n${blockOf("go", "sh")}go mod tidy\ngo build`], { cwd, env });

  const python = replace(blockOf("python", "python"), {
    ...nodes,
    '"report"': '"python"',
    "ttl=5": `ttl=${ttlMs / 1_000}`,
    "timeout=50": `timeout=${ttlMs / 100}`,
  });
  writeFileSync(join(cwd, "example.py"), python);
  const pip = `${SYSTEM_PYTHON} -m pip install --no-build-isolation --target "${packages}"`;
  await run(["sh", "-ec", replace(blockOf("python", "sh"), { "pip install": pip })], { cwd, env });
  assert.equal(readFileSync(join(packages, "quorate/py.typed"), "utf8"), "");

  rmSync(join(root, "quorate"), { recursive: true });
  const stopped = new AbortController();
  return {
    run: (language: Language): Promise<string> =>
      run(language === "go" ? [join(cwd, "example")] : ["python3", "example.py"], { cwd, env, signal: stopped.signal }),
    async [Symbol.asyncDispose](): Promise<void> {
      stopped.abort();
      rmSync(root, { recursive: true });
    },
  };
}
