import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

import { changeTokens, readTokens } from "../../../packages/server/src/security/tokens-file.ts";
import { BIN, quorate } from "../../quorate/command.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-tokens-"));
const file = join(folder, "tokens.json");
const hash = "ab".repeat(32);
after(() => rmSync(folder, { recursive: true }));

test("a tokens file is read as PowerShell saves it", () => {
  const entry = { Name: "web", SHA256: hash.toUpperCase(), read: ["A/"], admin: "False" };
  writeFileSync(file, `\uFEFF${JSON.stringify({ comment: "by hand", tokens: [entry] })}\r\n`, "utf16le");
  assert.deepEqual(readTokens(file), [
    { name: "web", sha256: hash, read: ["A/"], write: [], lock: [], machines: [], metrics: false, admin: false },
  ]);
});

test("a wrong entry is named with its line and field, and a pasted token is not shown", () => {
  const cases: [string, RegExp][] = [
    [`"name": "b", "sha256": "${hash}"`, /"a" and "b" are the same token/],
    [`"name": "a", "sha256": "${"0".repeat(64)}"`, /two tokens have the name "a"/],
    [`"name": "b", "sha256": "quorate_secret"`, /"tokens\[1\]\.sha256": must be the 64 hexadecimal digits[^_]*$/],
    [`"name": "b", "sha256": "${hash}", "machine": ["rooms"]`, /the field "machine" is unknown/],
    [`"name": "b", "sha256": "${hash}", "read": ""`, /"tokens\[1\]\.read": must be a list/],
    [`"name": "b", "sha256": "${hash}", "disabled": true`, /the field "disabled" is unknown/],
    [`"name": "b" /* note */`, /cannot have comments/],
  ];
  for (const [fields, message] of cases) {
    writeFileSync(file, `{"tokens": [{"name": "a", "sha256": "${hash}"},\n{${fields}}]}`);
    assert.throws(() => readTokens(file), { code: "BAD_OPTION", message });
    assert.throws(() => readTokens(file), /tokens\.json, line 2/);
  }
});

test("a comment stays when a command rewrites the file", async () => {
  writeFileSync(file, JSON.stringify({ comment: "web", tokens: [{ name: "a", sha256: hash, comment: "n" }] }));
  const [token] = readTokens(file);
  await changeTokens(file, (tokens) => tokens);
  assert.deepEqual(JSON.parse(readFileSync(file, "utf8")), { comment: "web", tokens: [{ ...token, comment: "n" }] });
});

test("--all gives a right for all names", async () => {
  rmSync(file, { force: true });
  await quorate(["token", "add", "a", "--all", "lock", "--all", "read-keyspace", "--write", "a/", "--tokens", file]);
  const [{ read, write, lock, readKeyspace }] = readTokens(file);
  assert.deepEqual({ read, write, lock, readKeyspace }, { read: [], write: ["a/"], lock: [""], readKeyspace: [""] });
});

test("a right for a keyspace or a tenant covers no other whose name begins with the same letters", async () => {
  const meanings = {
    mail: "mail/",
    "mail/acme": "mail/acme/",
    "mail/": "mail/",
    "mail/acme/in": "mail/acme/in",
    "orders//2027": "orders//2027",
    "table.": "table.",
  };
  const grants = Object.keys(meanings);
  writeFileSync(file, JSON.stringify({ tokens: [{ name: "a", sha256: hash, readKeyspace: grants }] }));
  await quorate(["token", "add", "b", ...grants.map((grant) => `--write-keyspace=${grant}`), "--tokens", file]);
  const [stored, added] = JSON.parse(readFileSync(file, "utf8")).tokens;
  assert.deepEqual([stored.readKeyspace, added.writeKeyspace], [Object.values(meanings), Object.values(meanings)]);
});

test("--actor gives the rights to find the workers of one kind of actor, and to call them", async () => {
  rmSync(file, { force: true });
  await quorate(["token", "add", "a", "--actor", "carts", "--tokens", file]);
  const [{ read, machines }] = readTokens(file);
  assert.deepEqual([read, machines], [["quorate/services/quorate.actors.carts/"], ["quorate.actors.carts"]]);
});

test("commands at the same time lose no token, and a short write loses none", async () => {
  rmSync(file, { force: true });
  const add = (name: string) => ["token", "add", name, "--admin", "--tokens", file];
  await Promise.all(["a", "b", "c"].map((name) => quorate(add(name))));
  assert.deepEqual(
    readTokens(file)
      .map(({ name }) => name)
      .toSorted(),
    ["a", "b", "c"],
  );
  if (process.platform !== "linux") return;
  const before = readFileSync(file, "utf8");
  const { status, stdout, stderr } = spawnSync("prlimit", ["--fsize=512", process.execPath, BIN, ...add("d")], {
    encoding: "utf8",
  });
  assert.deepEqual([status, stdout, readFileSync(file, "utf8"), readdirSync(folder)], [1, "", before, ["tokens.json"]]);
  assert.match(stderr, /NOT_WRITABLE/);
});
