import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connect, createNode, type EmbeddedNode, freePorts, fromReducer, keyed, type Quorate } from "quorate";
import { exampleFolder } from "../../docs/run-examples.ts";
import { quorate } from "../../quorate/command.ts";
import { limitMs, limitText } from "../../real-time.ts";

/** Keeps the last text. The text "tell KEY" also goes to that room. */
const notes = keyed(
  fromReducer({
    name: "notes",
    version: 1,
    dates: true,
    effects: true,
    initial: "",
    apply(_old, text: string, _at, room) {
      if (text.startsWith("tell ")) room.send("notes", text.slice(5), "told");
      return [text, null];
    },
    query: (text, before: string) => before + text,
  }),
);
const folder = exampleFolder();
const tokens = join(folder.path, "tokens.json");
let node: EmbeddedNode;
let token: string;
let ann: Quorate;
let owner: Quorate;

before(async () => {
  const flags = ["--read-room", "notes/all/", "--write-room", "notes/ann/", "--tokens", tokens];
  token = (await quorate(["token", "add", "ann", ...flags])).stdout.trim();
  const all = (await quorate(["token", "add", "owner", "--machine", "notes", "--tokens", tokens])).stdout.trim();
  const peers = { 1: `127.0.0.1:${(await freePorts(1))[0]}` };
  const data = join(folder.path, "data");
  node = await createNode({ cluster: "c", id: 1, data, peers, tokens, machines: [notes], groups: 2 });
  ann = connect({ endpoints: [node.endpoint], token });
  owner = connect({ endpoints: [node.endpoint], token: all });
  for (const key of ["all/1", "ann/1", "anna", "ben/1"])
    await owner
      .keyed(notes)
      .at(key)
      .call(key, { timeoutMs: limitMs(60_000) });
});

after(async () => {
  await Promise.all([ann.close(), owner.close()]);
  await node.close();
  await folder[Symbol.asyncDispose]();
});

async function first<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item;
  return undefined;
}

test("each way to read a room needs a right for its key, and shows no other room", async () => {
  const rooms = ann.keyed(notes);
  const reads: Record<string, (key: string) => Promise<unknown>> = {
    query: (key) => rooms.at(key).read(""),
    "stale query": (key) => rooms.at(key).read("", { level: "stale" }),
    watch: (key) => first(rooms.at(key).watch()),
    keys: (prefix) => first(rooms.keys({ prefix })),
    entries: async (prefix) => (await first(rooms.entries({ prefix })))![1],
    "entries with a query": async (prefix) => (await first(rooms.entries({ prefix, query: "" })))![1],
    async watchAll(prefix) {
      for await (const event of rooms.watchAll({ prefix })) if (event.kind === "changed") return event.state;
      return undefined;
    },
    transact: (key) => ann.transact((tx) => tx.in(rooms.at(key)).read("")),
  };
  for (const [name, read] of Object.entries(reads)) {
    for (const key of ["all/1", "ann/1"]) assert.equal(await read(key), key, name);
    for (const key of ["ben/1", "anna", "ann"]) await assert.rejects(read(key), { code: "DENIED" }, `${name} ${key}`);
  }
  for (const list of [rooms.keys(), rooms.entries(), rooms.watchAll()])
    await assert.rejects(first<unknown>(list), { code: "DENIED" });
  assert.equal(await first(rooms.keys({ prefix: "ann/", after: "ann/1" })), undefined);
  assert.equal(await first(rooms.keys({ prefix: "ann/", after: "a" })), "ann/1");
});

test("each way to change a room needs the right to write, except for the effects of an allowed call", async () => {
  const rooms = ann.keyed(notes);
  const writes: Record<string, (key: string) => Promise<unknown>> = {
    call: (key) => rooms.at(key).call("changed"),
    "call with a key": (key) => rooms.at(key).call("changed", { idempotencyKey: "1" }),
    atomic: (key) => ann.atomic().call(rooms.at("ann/2"), key).call(rooms.at(key), "changed").commit(),
    transact: (key) => ann.transact(async (tx) => tx.in(rooms.at(key)).call("changed")),
  };
  for (const [name, write] of Object.entries(writes)) {
    await write("ann/3");
    for (const key of ["all/1", "ben/1", "anna"]) {
      await assert.rejects(write(key), { code: "DENIED", message: /--write-room/u }, `${name} ${key}`);
      assert.equal(await owner.keyed(notes).at(key).read(""), key);
    }
  }
  assert.equal(await rooms.at("ann/2").read(""), "ann/3", "a denied transaction has changed nothing");
  await rooms.at("ann/2").call("tell ben/2");
  for await (const text of owner.keyed(notes).at("ben/2").watch()) if (text === "told") break;
});

test("all tokens share the idempotency keys of a room", async () => {
  const send = (client: Quorate, text: string) => client.keyed(notes).at("ann/4").call(text, { idempotencyKey: "1" });
  await send(ann, "first");
  await ann.keyed(notes).at("ann/4").call("second");
  await send(owner, "first");
  await assert.rejects(send(owner, "other"), { code: "REFUSED", reason: "key-reused" });
  assert.equal(await ann.keyed(notes).at("ann/4").read(""), "second");
});

test("the tools give a token its own rooms, and nothing of the operator's", async () => {
  const run = (command: string) =>
    quorate([...command.split(" "), "--timeout", limitText(60)], {
      QUORATE_ENDPOINTS: node.endpoint,
      QUORATE_TOKEN: token,
    });
  assert.equal((await run("room list notes all/")).stdout, "all/1\n");
  for (const command of ["room get notes ben/1", "room delete notes ann/1", "effect list", "date reset"])
    assert.match((await run(command)).stderr, /token "ann" does not allow/u, command);
  for (const path of ["live.json", "metrics"]) {
    const url = `${node.endpoint.replace(/^(?:ws:\/\/)?/u, "http://")}/${path}`;
    assert.ok([401, 403].includes((await fetch(url, { headers: { authorization: `Bearer ${token}` } })).status), path);
  }
  assert.match((await quorate(["token", "list", "--tokens", tokens])).stdout, /read-room "notes\/all\/", write-room/u);
  const { code, stderr } = await quorate(["token", "add", "bad", "--write-room", "notes", "--tokens", tokens]);
  assert.ok(code !== 0 && stderr.includes("not MACHINE/PREFIX"));
});
