import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect as connectTcp } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, freePorts, restoreSnapshot } from "quorate";
import { IS_ABRIDGED, sampleRows } from "../abridged.ts";
import { Connection } from "../../packages/etcd/src/node/connection.ts";
import { lacks } from "../deploy/files.ts";
import { BIN, quorate as command } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";
import { bytes, Testbed, text } from "./servers.ts";

const key = bytes("a/1");
const PREFIX = { key: bytes("a/"), range_end: bytes("a0") };

test("one node", async (context) => {
  const bed = new Testbed(context);
  const {
    urls: [url],
    endpoints,
  } = await bed.startNodes({ count: 1, args: ["--origins=https://good.example"] });
  const client = bed.connect(url!);
  const post = (path: string, body: string, headers = {}) => fetch(url + path, { method: "POST", body, headers });

  await context.test("gRPC, JSON and Quorate's client see the same keys, and the metrics count them", async () => {
    await using quorate = connect(endpoints);
    const { revision } = await quorate.kv.put("k", "v");
    const { kvs } = (await (await post("/v3beta/kv/range", '{"key":"aw=="}')).json()) as { kvs: unknown };
    assert.deepEqual(kvs, [
      { key: "aw==", create_revision: `${revision}`, mod_revision: `${revision}`, version: "1", value: "dg==" },
    ]);
    await client.call("Put", { key: bytes("grüße"), value: bytes("hello") });
    assert.equal((await quorate.kv.get("grüße"))?.text, "hello");
    assert.match(
      await (await fetch(`http://${endpoints[0]}/metrics`)).text(),
      /^quorate_etcd_calls_total\{.*method="Put"\} 1$/mu,
    );
    assert.equal((await quorate.client.status(`ws://${endpoints[0]}`)).etcdClients, 2);
  });

  await context.test("ranges, deletes and events may be larger than a result of the log", async () => {
    const names = ["a/1", "a/2", "a/3", "a/4"];
    for (const name of names.toReversed())
      await client.call("Put", { key: bytes(name), value: Buffer.alloc(1_500_000) });
    await assert.rejects(client.call("Put", { key, value: Buffer.alloc(1_600_000) }), {
      message: "etcdserver: request is too large",
    });
    const { kvs, count, more } = await client.call("Range", { ...PREFIX, sort_target: 3, limit: 3 });
    assert.deepEqual(
      { keys: kvs.map((kv) => text(kv.key)), count, more },
      { keys: ["a/4", "a/3", "a/2"], count: 4, more: true },
    );
    const [whole, fragmented] = [false, true].map((fragment) => {
      const stream = client.open("Watch");
      stream.send({ create_request: { ...PREFIX, prev_kv: true, fragment } });
      stream.finish();
      return async () => (await stream.responses.next()).value!;
    });
    assert.ok((await whole!()).created && (await fragmented!()).created);
    assert.deepEqual(
      (await client.call("DeleteRange", { ...PREFIX, prev_kv: true })).prev_kvs.map((kv) => text(kv.key)),
      names,
    );
    assert.equal((await whole!()).events.length, 4);
    for (const name of names) assert.equal((await fragmented!()).fragment, name !== "a/4");
  });

  await context.test("other calls name the command to use, and pages of other origins are refused", async () => {
    const refused = await post("/v3/maintenance/hash", "{}");
    assert.equal(refused.status, 501);
    assert.match(await refused.text(), /quorate verify/u);
    assert.equal((await post("/v3/kv/put", '{"key":"eA=="}', { origin: "https://other.example" })).status, 403);
    assert.equal((await client.call("Range", { key: bytes("x") })).count, 0);
    assert.equal((await post("/v3/kv/put", '{"key":"eA=="}', { origin: "https://good.example" })).status, 200);
  });

  await context.test("many streams of one connection get a large event, in any order of reading", async () => {
    const streams = Array.from({ length: 100 }, () => client.open("Watch", limitMs(60_000)));
    for (const stream of streams) stream.send({ create_request: { key } });
    await Promise.all(streams.map(({ responses }) => responses.next()));
    await client.call("Put", { key, value: Buffer.alloc(1_000_000) });
    for (const { responses } of streams.toReversed()) assert.equal((await responses.next()).value!.events.length, 1);
  });

  await context.test("a pipelined call ends with its connection", async () => {
    await client.call("Lock", { name: bytes("job"), lease: (await client.call("LeaseGrant", { TTL: 900 })).ID });
    const body = JSON.stringify({ name: btoa("job"), lease: (await client.call("LeaseGrant", { TTL: 900 })).ID });
    const untilContenders = (count: number) =>
      bed.until(async () =>
        assert.equal((await client.call("Range", { key: bytes("job/"), range_end: bytes("job0") })).count, count),
      );
    const socket = connectTcp(Number(new URL(url!).port), "127.0.0.1");
    for (const path of ["watch", "lock/lock"])
      socket.write(`POST /v3/${path} HTTP/1.1\r\nhost: a\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
    await untilContenders(2);
    socket.destroy();
    await untilContenders(1);
  });

  await context.test("etcd's probes answer", async () => {
    for (const path of ["livez", "readyz?verbose", "readyz/linearizable_read"])
      assert.equal(await (await fetch(`${url}/${path}`)).text(), "ok\n");
    for (const query of ["", "?exclude=NOSPACE", "?serializable=true"])
      assert.deepEqual(await (await fetch(`${url}/health${query}`)).json(), { health: "true", reason: "" });
    assert.equal((await fetch(`${url}/readyz/other`)).status, 404);
  });

  await context.test("a watch from a negative revision is refused, as from etcd 3.5.24 on", async () => {
    const stream = client.open("Watch");
    stream.send({ create_request: { key, start_revision: -1 } });
    const { watch_id, canceled, cancel_reason } = (await stream.responses.next()).value!;
    assert.deepEqual({ watch_id, canceled }, { watch_id: "-1", canceled: true });
    assert.match(cancel_reason, /compacted/u);
  });

  await context.test("no call fails because the client cancels thousands of streams", async () => {
    const first = bed.connect(url!);
    const lasting = first.open("Watch");
    lasting.send({ create_request: { key } });
    await lasting.responses.next();
    let current = first;
    // Like gRPC, this connects again after a GOAWAY, and repeats what the server has not begun.
    const watchBriefly = async (): Promise<void> => {
      const used = current;
      try {
        const stream = used.open("Watch");
        stream.send({ create_request: { key } });
        await stream.responses.next();
        stream.cancel();
      } catch (error) {
        assert.match(error.message, /connection has ended|REFUSED_STREAM|after receiving a GOAWAY/u);
        if (current === used) current = bed.connect(url!);
        await watchBriefly();
      }
    };
    for (let round = 0; round < 150; round++) await Promise.all(Array.from({ length: 10 }, watchBriefly));
    await client.call("Put", { key });
    assert.equal((await lasting.responses.next()).value!.events.length, 1);
  });

  await context.test("malformed bytes end only their connection", async () => {
    for (const start of [
      "",
      "PRI",
      "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
      "POST /v3/watch HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n",
    ]) {
      const socket = connectTcp(Number(new URL(url!).port), "127.0.0.1").resume();
      await once(socket.end(Buffer.concat([bytes(start), Buffer.alloc(100, 0xfe)])), "close");
    }
    assert.equal((await post("/v3/kv/put", '{"key":')).status, 400);
    assert.equal((await client.call("Check", {})).status, 1);
  });
});

test("with TLS, a certificate allows everything, and a token its prefixes until it is removed", async (context) => {
  const bed = new Testbed(context);
  const tokens = (...args: string[]) => bed.run(process.execPath, [BIN, "token", ...args]);
  const password = (await tokens("add", "app", "--write", "a/", "--read", "b")).trim();
  const {
    urls: [url],
  } = await bed.startNodes({
    count: 1,
    tls: true,
    args: ["--tokens=tokens.json", "--limit=connectionsPerAddressMax=2"],
  });
  const read = (name: string) => readFileSync(join(bed.folder, "certs/client", name));
  const certified = { ca: read("ca.crt"), cert: read("tls.crt"), key: read("tls.key") };
  const [operator, client] = [bed.connect(url!, certified), bed.connect(url!, { ca: certified.ca })];
  const { ID } = await operator.call("LeaseGrant", { TTL: 600 });
  await operator.call("Put", { key: bytes("b"), lease: ID });
  await assert.rejects(client.call("MemberList", {}), /user name is empty/u);
  await assert.rejects(client.call("Authenticate", { password: "wrong" }), /authentication failed/u);
  client.metadata["token"] = (await client.call("Authenticate", { password })).token;
  await client.call("Put", { key });
  assert.equal((await client.call("Range", PREFIX)).count, 1);
  for (const [method, request] of [
    ["Put", { key: bytes("b") }],
    ["Range", { key, range_end: bytes("a1") }],
    ["DeleteRange", { key, range_end: bytes("\0") }],
    ["Txn", { failure: [{ request_txn: { compare: [{ key: bytes("c") }] } }] }],
    ["LeaseRevoke", { ID }],
    ["LeaseLeases", {}],
    ["Lock", { name: bytes("b") }],
    ["Compact", { revision: 1 }],
    ["Snapshot", {}],
  ] as const)
    await assert.rejects(client.call(method, request), { status: 7 }, method);
  await assert.rejects(bed.connect(url!, certified).call("Range", { key }), /2 from one address/u);
  const stream = client.open("Watch");
  for (const range of [{ key: bytes("c") }, PREFIX]) stream.send({ create_request: range });
  assert.match((await stream.responses.next()).value!.cancel_reason, /permission denied/u);
  assert.equal((await stream.responses.next()).value!.canceled, false);
  await tokens("remove", "app");
  await assert.rejects(stream.responses.next(), /invalid auth token/u);
});

test("the certificates of an existing etcd go on working, with the rights of their common name", async (context) => {
  const bed = new Testbed(context);
  const forged = "subjectAltName=URI:quorate://test/client/forged";
  await Promise.all([bed.createEtcdPki({ app: "", forged }), bed.createEtcdPki({ stranger: "" }, "other")]);
  await bed.run(process.execPath, [BIN, "token", "add", "app", "--write", "a/"]);
  const ofEtcd = ["--etcd-ca=pki/ca.crt", "--etcd-cert=pki/server.crt", "--etcd-key=pki/server.key"];
  const { urls, start, kill } = await bed.startNodes({
    count: 1,
    tls: true,
    args: ["--tokens=tokens.json", ...ofEtcd],
  });
  const callAs = (name: string, request: object, folder?: string) =>
    bed.connect(urls[0]!, bed.readEtcdPki(name, folder)).call("Put", request);
  await callAs("app", { key });
  await assert.rejects(callAs("app", { key: bytes("b") }), { status: 7 });
  await callAs("tls", { key: bytes("b") }, "certs/client");
  await assert.rejects(
    callAs("forged", { key }),
    /user name is empty/u,
    "that authority cannot name a client of the cluster",
  );
  await bed.until(async () => assert.match(bed.readLog(), /certificate \\"forged.*no token has its common name/u));
  // A node logs one refusal in 10 s.
  await kill(1).then(() => start(1));
  await assert.rejects(callAs("stranger", { key }, "other"), /user name is empty/u);
  await bed.until(async () =>
    assert.match(bed.readLog(), /certificate \\"stranger.*authority is not known.*--etcd-ca/u),
  );
});

test(
  "etcdctl saves a backup of all groups, which snapshot restore takes",
  { skip: lacks("etcdctl", "version") },
  async (context) => {
    const bed = new Testbed(context);
    const token = (await bed.run(process.execPath, [BIN, "token", "add", "root", "--admin"])).trim();
    const { urls, endpoints } = await bed.startNodes({
      count: IS_ABRIDGED ? 1 : 3,
      args: ["--tokens=tokens.json", "--groups=2"],
    });
    await using quorate = connect({ endpoints, token });
    for (const name of ["a", "b", "c", "d", "e"]) await quorate.kv.put(name, new Uint8Array(1_000_000));
    await quorate.keyspace("orders").put("1", "kept");
    const file = join(bed.folder, "etcd.db");
    await bed.run("etcdctl", [
      `--endpoints=${new URL(urls[1] ?? urls[0]!).host}`,
      `--user=root:${token}`,
      "snapshot",
      "save",
      file,
    ]);
    const { nodes } = await restoreSnapshot({ file, data: join(bed.folder, "restored"), cluster: "copy", nodes: [1] });
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    await using _node = await createNode({ cluster: "copy", id: 1, data: nodes[0]!.folder, peers: { 1: address } });
    await using copy = connect([address]);
    assert.equal((await copy.kv.count({ prefix: "" })).count, 5);
    assert.equal((await copy.keyspace("orders").get("1"))?.text, "kept");
  },
);

test("serve answers a flag of etcd with its own", async () => {
  const flags = [
    ["--data-dir=old", /--data-dir is a flag of etcd: use --data,/u],
    ["--listen-client-urls", /use --etcd HOST:PORT/u],
    ["--trusted-ca-file=ca.crt", /use --etcd-ca/u],
    ["--peer-trusted-ca-file=ca.crt", /use --tls/u],
    ["--nonsense", /unknown option/u],
  ] as const;
  for (const [flag, advice] of sampleRows(flags, 2)) {
    const { code, stderr } = await command(["serve", flag]);
    assert.equal(code, 2);
    assert.match(stderr, advice);
  }
});

test("a wrong or occupied address fails the start, and leaves nothing running", async (context) => {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const options = { cluster: "test", id: 1, data: join(new Testbed(context).folder, "data"), peers: { 1: address } };
  for (const wrong of [
    { etcd: "0.0.0.0:0" },
    { etcd: "http://127.0.0.1:0" },
    { etcdUrl: "http://a:1" },
    { etcd: "127.0.0.1:0", etcdUrl: "a:1" },
    { etcd: "127.0.0.1:0", etcdCa: "ca.crt" },
    { etcd: "127.0.0.1:0", etcdKey: "server.key" },
  ])
    await assert.rejects(createNode({ ...options, ...wrong }), { code: "BAD_OPTION" });
  await assert.rejects(createNode({ ...options, etcd: address }), { code: "PORT_IN_USE" });
  await using node = await createNode({ ...options, etcd: "127.0.0.1:0", etcdUrl: "http://a:1" });
  assert.equal(node.status().etcd, "http://a:1");
});

test("a port with too many unread responses ends the connection that has the most", () => {
  const [all, evicted] = [{ connections: new Set<Connection>(), queuedBytes: 0 }, [] as number[]];
  for (const mebibytes of [100, 300, 200, 1]) {
    const connection = new Connection({ all, bytesMax: 0, evict: () => evicted.push(mebibytes) } as never);
    connection.makeRoom();
    connection.addQueued(mebibytes << 20);
    connection.calls.add({ drained: () => undefined, release: () => connection.addQueued(-mebibytes << 20) });
  }
  assert.deepEqual(evicted, [300]);
});
