import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Command, CommanderError } from "commander";

import { parseDurationMs, wholeNumber } from "../../packages/cli/src/options.ts";
import { parsePeers } from "../../packages/cli/src/serve.ts";
import { completeOptions } from "../../packages/cli/src/settings.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-settings-"));
const file = join(folder, "quorate.json");
after(() => rmSync(folder, { recursive: true }));

/**
 * Returns the options that result from flags, environment variables and the contents of the file.
 */
function settings(
  flags: readonly string[],
  env: Readonly<Record<string, string>>,
  inFile: unknown,
): Readonly<Record<string, unknown>> {
  writeFileSync(file, typeof inFile === "string" ? inFile : JSON.stringify(inFile));
  const command = new Command("serve")
    .exitOverride()
    .configureOutput({ writeErr: () => undefined })
    .option("--config <file>")
    .option("--id <node>", "", wholeNumber(1, 1023))
    .option("--peers <list>", "", parsePeers)
    .option("--election-timeout <duration>", "", parseDurationMs)
    .option("--origins <list>", "", (text: string) => text.split(","))
    .option("--insecure", "", false)
    .parse(["--config", file, ...flags], { from: "user" });
  const before = process.env;
  process.env = { ...before, ...env };
  try {
    completeOptions(command, ["id"]);
  } finally {
    process.env = before;
  }
  return command.opts();
}

test("flags override the environment, and the environment overrides the file", () => {
  const inFile = { id: 1, electionTimeout: "1s", insecure: true, peers: { 1: "a:1", 2: "b:2" }, origins: ["x", "y"] };
  const env = { QUORATE_ID: "2", QUORATE_ELECTION_TIMEOUT: "2s" };
  const expected = { config: file, insecure: true, peers: parsePeers("1=a:1,2=b:2"), origins: ["x", "y"] };
  assert.deepEqual(settings([], {}, inFile), { ...expected, id: 1, electionTimeout: 1_000 });
  assert.deepEqual(settings([], env, inFile), { ...expected, id: 2, electionTimeout: 2_000 });
  assert.deepEqual(settings(["--id", "3"], env, inFile), { ...expected, id: 3, electionTimeout: 2_000 });
  assert.equal(settings([], { QUORATE_INSECURE: "false" }, inFile)["insecure"], false);
});

test("a wrong setting is refused with its place and the reason", () => {
  const refused = (env: Readonly<Record<string, string>>, inFile: unknown, words: RegExp): void =>
    assert.throws(() => settings([], env, inFile), words);
  refused({}, { id: 1, port: 7 }, /quorate\.json has the unknown key "port": known are id, peers, electionTimeout/);
  refused({}, { id: 5_000 }, /"id" in .*quorate\.json is "5000": not a whole number from 1 to 1023/);
  refused({ QUORATE_INSECURE: "perhaps" }, { id: 1 }, /QUORATE_INSECURE is "perhaps": it must be true or false/);
  refused({}, "{", /the settings in .*quorate\.json cannot be read/);
  refused({}, "[]", /must be a JSON object/);
  assert.throws(() => settings([], {}, {}), CommanderError);
});
