import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Command, CommanderError } from "commander";

import {
  identityOf,
  parseDurationMs,
  parsePath,
  splitList,
  wholeNumber,
} from "../../../../packages/cli/src/shared/options.ts";
import { parsePeers } from "../../../../packages/cli/src/start/serve/serve.ts";
import { completeOptions } from "../../../../packages/cli/src/start/serve/settings.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-settings-"));
const file = join(folder, "quorate.json");
after(() => rmSync(folder, { recursive: true }));

/**
 * Returns the options that result from flags, environment variables and the contents of the file.
 */
async function settings(
  flags: readonly string[],
  env: Readonly<Record<string, string>>,
  inFile: unknown,
): Promise<Readonly<Record<string, unknown>>> {
  writeFileSync(file, typeof inFile === "string" || inFile instanceof Buffer ? inFile : JSON.stringify(inFile));
  const command = new Command("serve")
    .exitOverride()
    .configureOutput({ writeErr: () => undefined })
    .option("--config <file>")
    .option("--id <node>", "", wholeNumber(1, 1023))
    .option("--peers <list>", "", parsePeers)
    .option("--election-timeout <duration>", "", parseDurationMs)
    .option("--origins <list>", "", splitList)
    .option("--data <folder>", "", parsePath)
    .option("--tokens <file>", "", parsePath)
    .option("--insecure", "", false)
    .parse(["--config", file, ...flags], { from: "user" });
  const before = process.env;
  process.env = { ...before, ...env };
  try {
    await completeOptions(command, ["id"]);
  } finally {
    process.env = before;
  }
  return command.opts();
}

test("flags override the environment, and the environment overrides the file", async () => {
  const inFile = { id: 1, electionTimeout: "1s", insecure: true, peers: { 1: "a:1", 2: "b:2" }, origins: ["x", "y"] };
  const env = { QUORATE_ID: "2", QUORATE_ELECTION_TIMEOUT: "2s" };
  const expected = { config: file, insecure: true, peers: parsePeers("1=a:1,2=b:2"), origins: ["x", "y"] };
  assert.deepEqual(await settings([], {}, inFile), { ...expected, id: 1, electionTimeout: 1_000 });
  assert.deepEqual(await settings([], env, inFile), { ...expected, id: 2, electionTimeout: 2_000 });
  assert.deepEqual(await settings(["--id", "3"], env, inFile), { ...expected, id: 3, electionTimeout: 2_000 });
  assert.equal((await settings([], { QUORATE_INSECURE: "False" }, inFile))["insecure"], false);
});

test("a file is read as people and Windows save it", async () => {
  const text = `\uFEFF{ // the first node\r\n "ID": "1", "election_timeout": "1 S", "insecure": "TRUE",\r\n
    "peers": "1=a:1, 2=b:2,", "origins": [], "data": "~/data", "comment": "by hand", }`;
  assert.deepEqual(await settings([], {}, Buffer.from(text, "utf16le")), {
    config: file,
    id: 1,
    electionTimeout: 1_000,
    insecure: true,
    peers: new Map([
      [1, "a:1"],
      [2, "b:2"],
    ]),
    origins: [],
    data: `${homedir()}/data`,
  });
  assert.equal((await settings(["--id", "2"], {}, { id: "SET BY FLAG" }))["id"], 2);
  assert.deepEqual(await settings([], {}, `{"id": 1e0, "data": null}`), { config: file, id: 1, insecure: false });
});

test("a wrong setting is refused with its place and the reason", async () => {
  const cases: [unknown, RegExp][] = [
    [`{"id": 1,\n"peer": 7}`, /quorate\.json, line 2, "peer": .* unknown\. Write "peers"/],
    [{ id: 1, auth: true }, /"auth" is unknown/],
    [{ id: 1, tokens: "" }, /"tokens": must not be empty/],
    [{ id: 1, tokens: null }, /"tokens": must be text or a number, not null/],
    [{ id: 5_000 }, /quorate\.json, line 1, "id": "5000": not a whole number from 1 to 1023/],
    [{ id: 1, data: ["a", "b"] }, /"data": must be text or a number, not a list/],
    [{ id: 1, data: true }, /"data": must be text or a number, not true/],
    [{ id: 1, origins: [null] }, /"origins": must be text or a number, not null/],
    [{ id: 1, peers: "1=a:1,01=b:2" }, /node 01 is twice/],
    [`{"id": 1, "peers": {"1": "a:1",\n"1": "b:2"}}`, /line 2, "1": this field is there twice/],
    [`{"id": 1,\n "data": "C:\\data"}`, /line 2: not valid JSON at column 10: a backslash in a string must be doubled/],
    ["{", /line 1: not valid JSON/],
    ["[".repeat(100_000), /nested too deeply/],
    ["[]", /must be a JSON object/],
    ["", /it is empty/],
  ];
  for (const [inFile, message] of cases)
    await assert.rejects(settings([], {}, inFile), { code: "BAD_OPTION", message });
  await assert.rejects(
    settings([], { QUORATE_INSECURE: "perhaps" }, { id: 1 }),
    /QUORATE_INSECURE is "perhaps": it must be true or false/,
  );
  await assert.rejects(settings([], {}, { id: null }), CommanderError);
});

test("an empty variable or file does not switch off a token", async () => {
  await assert.rejects(settings([], { QUORATE_TOKENS: "" }, { id: 1 }), /QUORATE_TOKENS is empty/);
  assert.equal((await settings([], { QUORATE_ID: "" }, { id: 1 }))["id"], 1);
  writeFileSync(file, "\n");
  assert.throws(() => identityOf({ tls: "certs", tokenFile: file }), { code: "BAD_OPTION", message: /is empty/ });
});
