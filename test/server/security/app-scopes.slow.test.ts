import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect, createNode, freePorts } from "quorate";
import { hashOf, newToken } from "../../../packages/server/src/security/tokens.ts";
import { exampleFolder } from "../../docs/run-examples.ts";
import { quorate } from "../../quorate/command.ts";
import { limitMs } from "../../real-time.ts";

const DENIED = { code: "DENIED" };

/** Tokens are made first. The node then starts with all that were ever in the file, so no test waits for a reload. */
function prepare(t: TestContext, earlier: readonly object[] = []) {
  const folder = exampleFolder();
  const file = join(folder.path, "tokens.json");
  const everStored = [...earlier];
  const opened = [folder];
  t.after(async () => {
    for (const each of opened.toReversed()) await each[Symbol.asyncDispose]();
  });
  writeFileSync(file, JSON.stringify({ tokens: earlier }));
  const stored = () => JSON.parse(readFileSync(file, "utf8"));
  const command = async (...args) => {
    const { code, stdout, stderr } = await quorate(["token", ...args, "--tokens", file]);
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
    return stdout.trim();
  };
  const appWith = (tables) => {
    const app = join(folder.path, "app.mjs");
    const lines = tables.map(
      (name) => `export const ${name} = table({ name: "${name}", record: typed(), key: "id" });`,
    );
    writeFileSync(app, `import { table, typed } from "quorate";\n${lines.join("\n")}`);
    return app;
  };
  return {
    stored,
    remove: (name) => command("remove", name),
    extend: (name, tables) => command("extend", name, "--app", appWith(tables)),
    async add(name, tables, ...flags) {
      const token = await command("add", name, "--app", appWith(tables), ...flags);
      everStored.push({ ...stored().tokens.at(-1), name: `${name} ${everStored.length}` });
      return token;
    },
    async start(...tokens) {
      writeFileSync(file, JSON.stringify({ ...stored(), tokens: everStored }));
      const peers = { 1: `127.0.0.1:${(await freePorts(1))[0]}` };
      const data = join(folder.path, "data");
      const node = await createNode({ cluster: "c", id: 1, data, peers, tokens: file, groups: 1 });
      const clients = tokens.map((token) => connect({ endpoints: [node.endpoint], token }));
      opened.push(node, ...clients);
      return clients;
    },
  };
}

const once = (q, idempotencyKey, result) =>
  q.transact(() => result, { idempotencyKey, request: "r", timeoutMs: limitMs(60_000) });
const appOf = (token) => token.split(".")[1];

test("two applications share neither idempotency keys nor schedules, and a rotated token finds its keys", async (t) => {
  const { add, remove, start } = prepare(t);
  const [first, ofBlog] = [await add("web", ["wages", "users"]), await add("blog", ["posts", "users"])];
  await remove("web");
  const [wages, blog, rotated] = await start(first, ofBlog, await add("next", ["bonuses", "wages", "users"]));
  assert.equal(await once(wages, "1", "paid"), "paid");
  assert.equal(await once(blog, "1", "posted"), "posted");
  assert.equal(await once(rotated, "1", "paid twice"), "paid");
  await assert.rejects(blog.keyspace(`quorate.once.${appOf(first)}`).get("1"), DENIED);
  await assert.rejects(blog.keyspace("quorate.once").get("1"), { ...DENIED, message: /--app-scope shared/u });

  const lock = `quorate/schedules.${appOf(first)}/report`;
  const stop = new AbortController();
  const running = wages.schedule("report", { cron: "0 0 1 1 *", timeZone: "UTC", signal: stop.signal }, () => {});
  const awaitCalendar = async () => {
    while ((await rotated.kv.get(`quorate/runs/${lock}`)) === null);
  };
  await Promise.race([running, awaitCalendar()]).finally(() => stop.abort());
  await running;
  await assert.rejects(blog.lock.tryAcquire(lock), DENIED);
  await assert.rejects(blog.kv.put(`quorate/runs/${lock}`, ""), DENIED);
});

test("each step from a token of 0.3.0 to keys of its own finds the keys of its neighbours", async (t) => {
  const first = newToken();
  const writeKeyspace = ["table.wages/", "quorate.once/"];
  const { add, extend, remove, start, stored } = prepare(t, [{ name: "web", sha256: hashOf(first), writeKeyspace }]);
  await remove("web");
  const second = await add("second", ["wages"]);
  const third = await add("third", ["wages"], "--app-scope", "own");
  await remove("second");
  await extend("third", ["bonuses", "wages"]);
  const fourth = await add("fourth", ["bonuses", "wages"]);
  assert.equal(stored().removed, undefined, "no trace outlives its use");

  const [old, both, own, later] = await start(first, second, third, fourth);
  for (const [key, [writer, reader]] of Object.entries({
    "old, both": [old, both],
    "both, old": [both, old],
    "both, own": [both, own],
    "own, both": [own, both],
    "own, later": [own, later],
  }))
    assert.deepEqual([await once(writer, key, "first"), await once(reader, key, "again")], ["first", "first"], key);
  await once(later, "secret", "paid");
  assert.equal(await once(old, "secret", "other"), "other");
  await assert.rejects(old.keyspace(`quorate.once.${appOf(fourth)}`).get("secret"), DENIED);
});

test("a token for a part of an application continues its keys only under the same name, or when told to", async (t) => {
  const { add, remove } = prepare(t);
  const whole = appOf(await add("web", ["posts", "wages"]));
  assert.notEqual(appOf(await add("blog", ["posts"])), whole);
  await remove("web");
  assert.equal(appOf(await add("web", ["wages"])), whole);
  assert.equal(appOf(await add("other", ["notes"], "--app-name", whole)), whole);
});
