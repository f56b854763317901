/** `quorate etcd import` from a real etcd. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import type { EtcdClient } from "@quorate/etcd/node";
import { freePorts } from "quorate";
import { Source } from "../../packages/cli/src/coordinate/etcd/import/source.ts";
import { lacks } from "../deploy/files.ts";
import { BIN, finished, quorate } from "../quorate/command.ts";
import { bytes, Testbed, text } from "./servers.ts";

const prefixOf = (name: string) => ({ key: bytes(`${name}/`), range_end: bytes(`${name}0`) });
const put = (client: EtcdClient, key: string, value = "", lease = "0") =>
  client.call("Put", { key: bytes(key), value: bytes(value), lease });
const contentOf = async (client: EtcdClient, range: object) =>
  (await client.call("Range", range)).kvs.map(({ key, value, lease }) => ({ key, value, lease }));
const namesOf = async (client: EtcdClient, name: string) =>
  (await client.call("Range", prefixOf(name))).kvs.map(({ key }) => text(key));

test("etcd import", { skip: lacks("etcd", "--version") }, async (context) => {
  const bed = new Testbed(context);
  const otherUrl = await bed.startEtcd({ name: "other" });
  const [url, nodes] = await Promise.all([bed.startEtcd(), bed.startNodes({ count: 1 })]);
  const target = bed.connect(nodes.urls[0]!);
  let source = bed.connect(url);
  const endpoints = ["--endpoints", nodes.endpoints.join()];
  const copy = (...args: string[]) => quorate(["etcd", "import", ...args, ...endpoints]);
  const contend = async (name: string, ID: string, TTL = 900) =>
    put(source, `${name}/${ID}`, "", (await source.call("LeaseGrant", { ID, TTL })).ID);
  const holderOf = async (name: string) => (await target.call("Leader", { name: bytes(name) })).kv!.lease;

  await context.test("copies all keys and their leases, and locks keep their holders", async () => {
    const keys = Array.from({ length: 600 }, (_, index) => Buffer.of(1, index >> 8, index));
    await Promise.all(keys.map((key) => source.call("Put", { key, value: key })));
    await source.call("Put", { key: bytes("large"), value: Buffer.alloc(1_500_000) });
    for (const id of ["9", "3"]) await contend("job", id);
    assert.match((await copy(url, "--prefix", "job/")).stdout, /^2 keys copied/u);
    assert.match(
      (await copy(url)).stdout,
      /^603 keys copied.*\n2 of them belong to 2 leases.*\n.*users and roles stay/u,
    );
    const all = { key: bytes("\0"), range_end: bytes("\0") };
    assert.deepEqual(await contentOf(target, all), await contentOf(source, all));
    assert.equal(await holderOf("job"), "9");
    assert.equal((await target.call("LeaseKeepAlive", { ID: "3" })).TTL, 900);
  });

  await context.test(
    "a repetition gives a lock to the one who has it now, although its keys look the same",
    async () => {
      await source.call("DeleteRange", { key: bytes("job/9") });
      await put(source, "job/9", "", "9");
      assert.equal((await copy(url, "--prefix", "job/")).code, 0);
      assert.equal(await holderOf("job"), "3");
    },
  );

  await context.test("each revision of etcd counts as compacted, and each key has a higher one", async () => {
    const { revision } = (await source.call("Range", { key: bytes("large") })).header!;
    const stream = target.open("Watch");
    stream.send({ create_request: { key: bytes("large"), start_revision: revision + 1 } });
    await stream.responses.next();
    assert.ok((await stream.responses.next()).value!.compact_revision > revision);
    assert.ok((await target.call("Range", { key: bytes("large") })).kvs[0]!.create_revision > revision);
  });

  await context.test(
    "a repetition deletes what etcd has deleted, and only with a flag what others have written",
    async () => {
      for (const name of ["changed", "gone", "kept"]) await put(source, `a/${name}`);
      await put(bed.connect(otherUrl), "a/of-another-etcd");
      for (const from of [url, otherUrl]) await copy(from, "--prefix", "a/");
      for (const name of ["changed", "own"]) await put(target, `a/${name}`, "by a client");
      for (const name of ["changed", "gone"]) await source.call("DeleteRange", { key: bytes(`a/${name}`) });
      const { code, stderr } = await copy(url, "--prefix", "a/");
      assert.equal(code, 0);
      assert.match(stderr, /3 other keys stay.*"a\/changed".*--delete-others/u);
      assert.deepEqual(await namesOf(target, "a"), ["a/changed", "a/kept", "a/of-another-etcd", "a/own"]);
      await copy(url, "--prefix", "a/", "--delete-others");
      assert.deepEqual(await namesOf(target, "a"), ["a/kept"]);
    },
  );

  await context.test("replaces a key of another client only with --overwrite", async () => {
    for (const name of ["g/both", "g/new"]) await put(source, name, "of etcd");
    await put(target, "g/both", "by a client");
    const before = await contentOf(target, prefixOf("g"));
    assert.match((await copy(url, "--prefix", "g/")).stderr, /"g\/both" from other clients.*--overwrite\. 0 keys/u);
    assert.deepEqual(await contentOf(target, prefixOf("g")), before);
    assert.equal((await copy(url, "--prefix", "g/", "--overwrite")).code, 0);
    await put(source, "g/both", "later");
    assert.equal((await copy(url, "--prefix", "g/")).code, 0);
    assert.deepEqual(await contentOf(target, prefixOf("g")), await contentOf(source, prefixOf("g")));
  });

  await context.test("writes nothing if one key does not fit, and names it", async () => {
    for (const name of ["first", "x".repeat(5_000)]) await put(source, `b/${name}`);
    assert.match((await copy(url, "--prefix", "b/")).stderr, /exceeds 1024 bytes.*"b\/xxx.* 0 keys were copied/u);
    assert.deepEqual(await namesOf(target, "b"), []);
    assert.match((await copy(`http://127.0.0.1:${(await freePorts(1))[0]}`)).stderr, /cannot be read: .*ECONNREFUSED/u);
  });

  await context.test("an etcd that is slow to answer does not make the cluster count as unreachable", async (t) => {
    const silent = createServer((socket) => socket.on("error", () => socket.destroy()).resume());
    t.after(() => void silent.close());
    await once(silent.listen(0, "127.0.0.1"), "listening");
    const { stderr } = await copy(`http://127.0.0.1:${(silent.address() as AddressInfo).port}`);
    assert.match(stderr, /cannot be read/u);
  });

  const follow = async (name: string) => {
    const args = [BIN, "etcd", "import", url, "--follow", "--prefix", `${name}/`, ...endpoints];
    const child = bed.start(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
    let messages = "";
    child.stderr!.on("data", (chunk) => (messages += chunk));
    const ended = finished(child);
    const untilFollowing = (count: number) =>
      bed.until(async () => assert.equal(messages.match(/press Ctrl-C/gu)?.length, count, messages));
    await untilFollowing(1);
    return { untilFollowing, end: () => (child.kill("SIGINT"), ended) };
  };

  await context.test(
    "--follow copies changes until Ctrl-C, keeps leases alive, and survives a restart of etcd",
    async () => {
      const { untilFollowing, end } = await follow("c");
      await put(source, "c/gone");
      await bed.restartEtcd();
      source = bed.connect(url);
      await source.call("DeleteRange", { key: bytes("c/gone") });
      await untilFollowing(2);
      await contend("c", "21", 10);
      await contend("c", "20", 12);
      const holdUntil = (check: () => unknown) =>
        bed.until(() => source.call("LeaseKeepAlive", { ID: "21" }).then(check));
      // The holder outlives a lease that is granted later for longer.
      await holdUntil(async () => assert.deepEqual(await namesOf(source, "c"), ["c/21"]));
      await Promise.all(Array.from({ length: 300 }, (_, index) => put(source, `c/value/${index % 7}`, `${index}`)));
      await put(source, "outside");
      await source.call("LeaseKeepAlive", { ID: "21" });
      const wanted = await contentOf(source, prefixOf("c"));
      let ended;
      const ending = end().then((result) => (ended = result));
      await holdUntil(() => assert.ok(ended));
      const { code, stderr } = await ending;
      assert.equal(code, 0, stderr);
      assert.match(stderr, /Start the clients on Quorate now/u);
      assert.deepEqual(await contentOf(target, prefixOf("c")), wanted);
    },
  );

  await context.test("a lease that expires at etcd does not count as a change by a client", async () => {
    for (const ID of ["31", "32"]) await contend("e", ID);
    const reader = new Source(source, "e/");
    const revision = await reader.readRevision();
    const keys = new Map();
    for await (const page of reader.scan(revision)) for (const key of page) keys.set(key.name, key);
    await source.call("LeaseRevoke", { ID: "31" });
    assert.equal(await reader.hasBeenWritten(revision, keys), false);
    await source.call("DeleteRange", { key: bytes("e/32") });
    assert.equal(await reader.hasBeenWritten(revision, keys), true);
  });

  await context.test("refuses a lease that Quorate has with a shorter TTL", async () => {
    await contend("f", "42");
    await target.call("LeaseGrant", { ID: "42", TTL: 600 });
    assert.match((await copy(url, "--prefix", "f/")).stderr, /Quorate has a lease 2a with a shorter TTL/u);
  });

  await context.test("--follow stops before it replaces a key of another client", async () => {
    await put(target, "h/own", "by a client");
    const before = await contentOf(target, prefixOf("h"));
    const { end } = await follow("h");
    await put(source, "h/own", "of etcd");
    assert.match((await end()).stderr, /"h\/own" from other clients.*--overwrite/u);
    assert.deepEqual(await contentOf(target, prefixOf("h")), before);
  });

  await context.test("fails if the keys differ at the end", async () => {
    await put(source, "d/key", "of etcd");
    const { end } = await follow("d");
    await put(target, "d/key", "of a client that has switched too early");
    const { code, stderr } = await end();
    assert.equal(code, 1);
    assert.match(stderr, /differs from revision \d+ of etcd in "d\/key".* it undoes what clients have changed/u);
  });

  await context.test("etcd's snapshot file is recognized", { skip: lacks("etcdctl", "version") }, async () => {
    await bed.run("etcdctl", ["--endpoints", url, "snapshot", "save", "etcd.db"]);
    const file = join(bed.folder, "etcd.db");
    const restore = ["snapshot", "restore", file, "--data", join(bed.folder, "restored")];
    for (const args of [["snapshot", "verify", file], restore, ["etcd", "import", file]]) {
      const { stdout, stderr } = await quorate(args);
      assert.match(stdout + stderr, /etcdutl snapshot restore .* quorate etcd import/u);
      assert.doesNotMatch(stdout + stderr, /damaged/u);
    }
  });
});
