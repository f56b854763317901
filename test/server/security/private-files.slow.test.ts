import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, freePorts, restoreSnapshot, saveSnapshot } from "quorate";
import { replicateSqlite, sqliteStore } from "quorate/sqlite";
import { lacks } from "../../deploy/files.ts";
import { BIN, finished, quorate } from "../../quorate/command.ts";

/** Asserts that only the owner has access to anything in `folder`, and that each pattern matches a file there. */
function assertPrivate(folder: string, expected: readonly RegExp[]): void {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  assert.deepEqual(
    expected.filter((pattern) => !files.some((file) => pattern.test(file))),
    [],
  );
  const modeOf = (file: string) => statSync(join(folder, file), { throwIfNoEntry: false })?.mode ?? 0;
  assert.deepEqual(
    files.filter((file) => (modeOf(file) & 0o077) !== 0),
    [],
  );
}

test("other users of the machine can read neither the data of a node nor what commands save", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-private-"));
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const args = ["--cluster", "c", "--id", "1", "--data", join(folder, "data"), "--peers", `1=${endpoint}`];
  const node = spawn(process.execPath, [BIN, "serve", ...args]);
  const ended = finished(node);
  await once(node.stdout, "data");
  for (const command of ["snapshot save", "kv export"]) {
    const file = join(folder, command.replace(" ", "-"));
    const { code, stderr } = await quorate([...command.split(" "), file, "--endpoints", endpoint]);
    assert.equal(code, 0, stderr);
  }
  node.kill("SIGTERM");
  await ended;
  assertPrivate(folder, [/^data$/, /snapshot-save/, /kv-export/]);
  rmSync(folder, { recursive: true });
});

test("each file that the library creates is private, whatever the umask", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-private-"));
  const umask = process.umask(0);
  t.after(() => {
    process.umask(umask);
    rmSync(folder, { recursive: true });
  });
  const at = (name: string) => join(folder, name);
  const peers = { 1: `127.0.0.1:${(await freePorts(1))[0]}` };
  await using node = await createNode({ cluster: "c", id: 1, data: at("nodes/data"), peers, groups: 1 });
  await using q = connect(node.endpoint);
  const quiet = { onWarning: () => undefined };

  const first = await replicateSqlite(q, "first", at("first.db"), quiet);
  await first.exec("CREATE TABLE secrets (text); INSERT INTO secrets VALUES ('gold')");
  await first.backup(at("backup.db"));
  assertPrivate(folder, [/LOCK_/, /first\.db-wal/, /backup\.db/]);
  await first.close();

  // A changed file is set aside, and the file of a seeded log comes from a snapshot.
  const checksum = readFileSync(at("first.db.checksum"), "utf8");
  writeFileSync(at("first.db.checksum"), `other ${checksum}`);
  await q.seed("second", sqliteStore(at("backup.db")), { replace: true });
  for (const name of ["first", "second"]) {
    await using db = await replicateSqlite(q, name, at(`${name}.db`), quiet);
    assert.equal((await db.read("SELECT * FROM secrets")).rows.length, 1);
  }

  await saveSnapshot(q, { endpoints: [node.endpoint], file: at("backup.snap") });
  await restoreSnapshot({ file: at("backup.snap"), data: at("restored"), cluster: "copy", nodes: [1] });
  await node.close();
  assertPrivate(folder, [/first\.db\.changed/, /second\.db\.checksum/, /backup\.snap/, /restored\/1\/./]);
});

test("git adds neither keys nor tokens", { skip: lacks("git", "--version") }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-private-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const added = () => execFileSync("git", ["add", "--dry-run", "."], { cwd: folder, encoding: "utf8" });
  await quorate(["certs", "--cluster", "c", "--peers", "1=a:1", "--folder", join(folder, "certs")]);
  execFileSync("git", ["init", "--quiet", folder]);
  assert.match(added(), /tls\.crt/);
  assert.doesNotMatch(added(), /\.key/);

  const own = { ".gitignore": "mine", mine: "", "web.token": "", "tokens.json": "" };
  for (const [name, text] of Object.entries(own)) writeFileSync(join(folder, name), text);
  writeFileSync(join(folder, "package.json"), JSON.stringify({ dependencies: { quorate: "*" } }));
  assert.equal((await quorate(["init", folder])).code, 0);
  assert.doesNotMatch(added(), /token|mine/);
});

test("a command shows no password that it was given in the wrong place", async () => {
  for (const args of [
    ["kv", "get", "a", "--endpoints", "wss://ann:s3cret@127.0.0.1:1"],
    ["etcd", "import", "http://ann:s3cret@127.0.0.1:1"],
    ["etcd", "import", "http://127.0.0.1:1", "--user=ann:s3cret"],
  ]) {
    const { code, stderr } = await quorate(args);
    assert.equal(code, 2, stderr);
    assert.doesNotMatch(stderr, /s3cret/);
  }
});
