import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { get } from "node:https";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { connect as connectTls } from "node:tls";
import { DIRECT_ROUTE } from "@quorate/client";
import { formatOwnerUri } from "@quorate/net/node";
import { sessionCommands } from "@quorate/machine";
import {
  actor,
  compare,
  connect,
  type ConnectOptions,
  fromReducer,
  keyed,
  operation,
  type Quorate,
  QuorateError,
  serveActors,
} from "quorate";
import { makeAuthority } from "../../../packages/cli/src/security/make-certificates.ts";
import { ClientTag } from "../../../packages/net/src/codec/tags.ts";
import { readClientTls } from "../../../packages/server/src/security/tls-folder.ts";
import { newToken } from "../../../packages/server/src/security/tokens.ts";
import { accounts, payments, receipts } from "../../../template/app.ts";
import { until } from "../../net/sockets.ts";
import { CLUSTER, type SecuredCluster, sendRaw, startSecured } from "./cluster.ts";

const wallets = actor({ name: "wallets", initial: 0, handle: (cents, by) => [cents + by, cents + by] });
const counter = fromReducer({ name: "counter", version: 1, initial: 0, apply: () => [0, 0] });
const notes = keyed(fromReducer({ name: "notes", version: 1, initial: 0, apply: () => [0, 0] }));
const workerServer = createServer();

let cluster: SecuredCluster;
let trusting = "";
let token = "";
let removedToken = "";
let admin: Quorate;
const open: Quorate[] = [];

before(async () => {
  cluster = await startSecured(1, { actors: true, allowDeploy: true, groups: 1, machines: [counter, notes] });
  trusting = await cluster.certify("operator", formatOwnerUri(CLUSTER, { client: "operator" }));
  admin = client({ tls: trusting });
  await admin.kv.put("app/a", "1");
  await admin.kv.put("secret/a", "gold");
  await once(workerServer.listen(0, "127.0.0.1"), "listening");
  const worker = await serveActors(admin, [wallets], { url: `http://127.0.0.1:${workerServer.address().port}/` });
  workerServer.on("request", worker.handler);
  token = cluster.addToken("web", {
    read: ["config/", "quorate/services/"],
    write: ["app/"],
    writeKeyspace: ["mail/acme"],
    lock: ["jobs/"],
  });
  removedToken = cluster.addToken("former", { admin: true });
  await accepted(removedToken);
  const former = withToken(removedToken).actor(wallets).at("ann");
  await former.call(0);
  cluster.removeToken("former");
  await isDenied(
    (async () => {
      for (;;) await former.call(0);
    })(),
  );
});
after(async () => {
  await Promise.all(open.map((each) => each.close()));
  workerServer.close();
  await cluster.stop();
});

function client(options: Partial<ConnectOptions>): Quorate {
  const made = connect({ endpoints: cluster.endpoints, ...options });
  open.push(made);
  return made;
}

/** Returns the URL of the only node. */
function url(): string {
  return `wss://${cluster.endpoints[0]}`;
}

/** Returns a client that trusts the cluster and has a token, but no certificate. */
function withToken(given: string): Quorate {
  return client({ tls: cluster.trustOnly, token: given });
}

/** Resolves once the nodes have read the file with a new token. */
async function accepted(given: string): Promise<void> {
  for (;;) {
    const quorate = withToken(given);
    const error = await quorate.kv.get("app/a").then(
      () => null,
      (thrown: unknown) => thrown as QuorateError,
    );
    await quorate.close();
    if (error === null) return;
    assert.equal(error.code, "DENIED");
  }
}

async function isDenied(attempt: Promise<unknown>): Promise<void> {
  await assert.rejects(attempt, (error) => {
    assert.ok(error instanceof QuorateError, String(error));
    assert.equal(error.code, "DENIED", error.message);
    assert.equal(error.outcome, "not-applied");
    return true;
  });
}

test("a token allows what it grants", async () => {
  const web = withToken(token);
  await web.kv.put("app/b", "2");
  assert.equal((await web.kv.get("app/b"))?.text, "2");
  assert.equal(await web.kv.get("config/a"), null);
  assert.equal((await web.kv.range({ prefix: "app/" })).entries.length, 2);
  await web.tenants("mail").at("acme").put("a", "1");
  await web.lock.withLock("jobs/one", (held) => held.assertHeld());
});

test("without a token or certificate, and with a wrong token, nobody gets in", async () => {
  await isDenied(client({ tls: cluster.trustOnly }).kv.get("app/a"));
  await isDenied(withToken(newToken()).kv.get("app/a"));
  await isDenied(withToken(`${token}x`).kv.get("app/a"));
});

const attempts: Readonly<Record<string, (web: Quorate) => Promise<unknown>>> = {
  "reads another key": (web) => web.kv.get("secret/a"),
  "writes a key that it may only read": (web) => web.kv.put("config/a", "1"),
  "writes another key": (web) => web.kv.put("secret/a", "lead"),
  "deletes all keys": (web) => web.kv.deleteRange({ prefix: "" }),
  "reads a range that begins in its prefix and ends beyond": (web) => web.kv.range({ from: "app/", end: "z" }),
  "reads a range without an end": (web) => web.kv.range({ from: "app/" }),
  "reads a shorter prefix": (web) => web.kv.range({ prefix: "app" }),
  "hides a read in a transaction": (web) =>
    web.kv.transaction().do(operation.put("app/a", "1")).otherwise(operation.get("secret/a")).commit(),
  "hides a guess in the condition of a transaction": (web) =>
    web.kv
      .transaction()
      .when(compare.value("secret/a", "=", "gold"))
      .do(operation.put("app/a", "1"))
      .commit(),
  "watches another key": (web) => web.kv.watch({ key: "secret/a" })[Symbol.asyncIterator]().next(),
  "takes another lock": (web) => web.lock.acquire("payroll"),
  "looks at another lock": (web) => web.lock.describe("payroll"),
  "lists all locks": (web) => web.lock.list(),
  "takes a lock from its holder": (web) => web.lock.forceRelease("jobs/one", { allHolders: true, reason: "mine" }),
  "uses a state machine of the application": (web) => web.client.read("counter", new Uint8Array([0xf6])),
  "lists the sessions of all clients": (web) => web.client.read("session", new Uint8Array([0x81, 0])),
  "asks a node for its status": (web) => web.client.status(url()),
  "copies the whole state": (web) => web.client.snapshotPart(url(), { slot: 0, position: 0, minRevision: 0 }),
  "changes the members": (web) => web.client.changeMembers(url(), { action: "remove", node: 1, force: true }),
  "activates an upgrade": (web) => web.client.activateVersions(url(), true),
};
const store = { open: () => "", apply: () => [], save: () => [], load: () => undefined, setPosition: () => undefined };
/** By the member of a connection, for those that the table above does not try. */
const attemptsByMember: Readonly<Record<string, (web: Quorate) => Promise<unknown>>> = {
  actor: (web) => web.actor(wallets).at("ann").call(1),
  atomic: (web) => web.atomic().call(web.keyed(notes).at("a"), 1).commit(),
  keyed: (web) => web.keyed(notes).at("a").call(1),
  keyspace: (web) => web.keyspace("orders").put("a", "1"),
  log: (web) => web.log("sales").append(1),
  machine: (web) => web.machine(counter).call(1),
  queue: (web) => web.queue(receipts).add({ number: 1, from: "a", to: "b", cents: 1 }),
  replicate: (web) => web.replicate("sum", store).then((replica) => replica.call(1)),
  room: (web) => web.room(accounts).at("ann").read(),
  schedule: (web) => web.schedule("report", { cron: "* * * * *", timeZone: "UTC" }, assert.fail),
  seed: (web) => web.seed("sum", store),
  table: (web) => web.table(payments).at("acme").get(1),
  tenants: (web) => web.tenants("mail").at("acme2").put("a", "1"),
  transact: (web) => web.transact((tx) => tx.table(payments).at("acme").get(1)),
};
const bytes = new Uint8Array([0xf6]);
const toCounter = { ...DIRECT_ROUTE, machine: "counter", minRevision: 0 };
/** By the tag of the frame, for programs that do without the client library. */
const frames = {
  call: { ...toCounter, kind: "call", session: 0, number: 1, releasedTo: 0, command: bytes },
  patientCall: { ...toCounter, kind: "call", session: 0, number: 1, releasedTo: 0, command: bytes, isPatient: true },
  calls: [1, 2].map((number) => ({ ...toCounter, kind: "call", session: 0, number, releasedTo: 0, command: bytes })),
  read: { ...toCounter, kind: "read", level: "stale", query: bytes },
  watch: { ...toCounter, kind: "watch", request: bytes, windowBytes: 1024 },
  status: { kind: "status" },
  snapshot: { ...DIRECT_ROUTE, kind: "snapshot", slot: 0, position: 0, minRevision: 0 },
  activate: { ...DIRECT_ROUTE, kind: "activate", force: true },
  members: { ...DIRECT_ROUTE, kind: "members", action: "remove", node: 1, force: true },
  nodeRequest: { kind: "node-request", topic: "report", content: bytes },
};

for (const [what, attempt] of Object.entries({ ...attempts, ...attemptsByMember })) {
  test(`a token with other rights, and a removed one, are refused when it ${what in attempts ? what : `uses q.${what}`}`, async () => {
    await using web = withToken(token);
    await isDenied(attempt(web));
    await using former = withToken(removedToken);
    // A request to a named node reports each refused connection as NO_REPLICA.
    await assert.rejects(attempt(former), ({ code, outcome, message }) => {
      return outcome === "not-applied" && (code === "DENIED" || /this token is not known here/u.test(message));
    });
  });
}

test("each kind of request is tried, and none of the attempts has changed the actor", async () => {
  // A listing shows what the token may read (keyspace-names.slow.test.ts). `owner` and `close` concern only the client.
  const members = ["kv", "lock", "client", "keyspaces", "owner", "close", ...Object.keys(attemptsByMember)];
  assert.deepEqual(Object.keys(admin).sort(), members.sort());
  await isDenied(withToken(removedToken).keyspaces());
  const ofConnection = ["hello", "more", "cancel", "ping", "route"];
  assert.deepEqual(Object.keys(ClientTag).sort(), [...ofConnection, ...Object.keys(frames)].sort());
  for (const [tag, frame] of Object.entries(frames)) {
    const sent = [frame].flat().map((each, index) => ({ ...each, id: index + 1 }));
    assert.equal((await sendRaw(url(), cluster.trustOnly, token, ...sent)).code, "DENIED", tag);
  }
  assert.equal(await admin.actor(wallets).at("ann").call(0), 0);
});

test("a client cannot act in the session of another one", async () => {
  const held = await admin.lock.acquire("jobs/guarded");
  const victim = await admin.client.session();
  const thief = withToken(token);
  await thief.kv.put("app/a", "1");
  const number = 1_000_000;
  const frame = {
    kind: "call",
    ...DIRECT_ROUTE,
    session: victim.id,
    number,
    releasedTo: 0,
    machine: "session",
  } as const;
  const close = { ...frame, id: 1, command: sessionCommands.encodeClose() };
  const answer = await sendRaw(url(), cluster.trustOnly, token, close);
  assert.equal(answer.kind, "error");
  held.assertHeld();
  assert.equal((await admin.lock.describe("jobs/guarded")).occupantCount, 1);
  await held.release();
});

/** Returns the text of a page. */
function pageOf(path: string, headers: Record<string, string>): Promise<string> {
  return new Promise((resolve, reject) => {
    const ca = cluster.authority.cert;
    get(`https://${cluster.endpoints[0]}${path}`, { ca, headers, agent: false }, (response) => {
      resolve(text(response));
    }).on("error", reject);
  });
}

/** Returns the status with which the node answers the request for a page. */
function statusOf(path: string, headers: Record<string, string> = {}): Promise<number> {
  return new Promise((resolve, reject) => {
    const ca = cluster.authority.cert;
    get(
      `https://${cluster.endpoints[0]}${path}`,
      { ca, headers, agent: false, checkServerIdentity: () => undefined },
      (response) => {
        response.destroy();
        resolve(response.statusCode!);
      },
    ).on("error", reject);
  });
}

test("the pages of a node that show data need an administrator, and its health does not", async () => {
  assert.equal(await statusOf("/livez"), 200);
  for (const path of ["/live.json", "/metrics"]) {
    assert.equal(await statusOf(path), 401);
    assert.equal(await statusOf(path, { authorization: `Bearer ${token}` }), 401);
    assert.equal(await statusOf(path, { authorization: `Bearer ${newToken()}` }), 401);
  }
});

test("a token for metrics reads the metrics and nothing else", async () => {
  const prometheus = cluster.addToken("prometheus", { metrics: true });
  const headers = { authorization: `Bearer ${prometheus}` };
  while ((await statusOf("/metrics", headers)) !== 200);
  assert.equal(await statusOf("/live.json", headers), 401);
  const quorate = withToken(prometheus);
  await isDenied(quorate.kv.get("app/a"));
  // A session would be written to the log, which has room for a limited number.
  await isDenied(quorate.client.session());
});

test("a web site whose name resolves to a node reads none of its data", async () => {
  const admin = cluster.addToken("admin", { admin: true });
  const headers = { authorization: `Bearer ${admin}` };
  while ((await statusOf("/live.json", headers)) !== 200);
  for (const path of ["/live.json", "/metrics"]) {
    assert.equal(await statusOf(path, { ...headers, host: "evil.example:7401" }), 403);
  }
  // Load balancers ask for the health under any name.
  assert.equal(await statusOf("/readyz", { host: "quorate.example" }), 200);
});

test("a certificate that expired, or that another authority signed, opens nothing", async () => {
  const uri = formatOwnerUri(CLUSTER, { client: "operator" });
  await isDenied(client({ tls: await cluster.certify("expired", uri, { days: -0.01 }) }).kv.get("app/a"));
  const foreign = await cluster.certify("foreign", uri, { signer: await makeAuthority(CLUSTER) });
  // TLS itself refuses this one, and the client may not learn why.
  await assert.rejects(client({ tls: foreign }).kv.get("app/a", { timeoutMs: 1_000 }), {
    code: /^(?:DENIED|NO_REPLICA)$/u,
  });
  const other = await cluster.certify("other", formatOwnerUri("another", { client: "operator" }));
  await isDenied(client({ tls: other }).kv.get("app/a"));
});

test("a client cannot replace its certificate after the handshake", async () => {
  const [host, port] = cluster.endpoints[0]!.split(":");
  const other = await cluster.certify("elsewhere", formatOwnerUri("another", { client: "operator" }));
  const maxVersion = "TLSv1.2"; // Later versions have no renegotiation.
  const socket = connectTls({ host, port: Number(port), maxVersion, ...readClientTls(other) });
  await once(socket, "secureConnect");
  const error = await new Promise((resolve) => {
    socket.on("error", resolve);
    socket.renegotiate({}, resolve);
  });
  socket.destroy();
  assert.match(String(error), /no.renegotiation/iu);
});

test("a client that does not trust the authority sends no token", async () => {
  const stranger = await cluster.certify("stranger", formatOwnerUri(CLUSTER, { client: "x" }), {
    trusted: await makeAuthority(CLUSTER),
  });
  await assert.rejects(client({ tls: stranger, token }).kv.get("app/a", { timeoutMs: 1_000 }), (error) => {
    assert.match(String(error), /certificate/);
    return !String(error).includes(token);
  });
});

test("a removed token is refused at once on open connections, and its watches wait until it is accepted again", async () => {
  const short = cluster.addToken("short", { read: [""] });
  await accepted(short);
  const quorate = withToken(short);
  const seen: string[] = [];
  const watching = (async () => {
    for await (const event of quorate.kv.watch({ key: "app/a" })) {
      if (event.kind !== "changes") continue;
      for (const change of event.changes) if (change.kind === "put") seen.push(change.entry.text);
    }
  })();
  while (!seen.includes("before")) await admin.kv.put("app/a", "before");

  const restoreToken = cluster.removeToken("short");
  const refused = async (): Promise<unknown> => {
    for (;;) await quorate.kv.get("app/a");
  };
  await isDenied(refused());
  await admin.kv.put("app/a", "meanwhile");
  await isDenied(quorate.kv.get("app/a"));
  assert.ok(!seen.includes("meanwhile"));

  restoreToken();
  await until(() => seen.includes("meanwhile"));
  await quorate.close();
  await watching;
});

test("a node warns before its certificate expires", async () => {
  await until(() => cluster.logged.some((line) => line.includes("the certificate of this node expires at")));
  const headers = { authorization: `Bearer ${cluster.addToken("monitor", { metrics: true })}` };
  let page = "";
  while (!page.includes("quorate_")) page = await pageOf("/metrics", headers);
  const [, seconds] = /^quorate_certificate_expiry_timestamp_seconds (\d+)$/mu.exec(page)!;
  assert.ok(Number(seconds) * 1_000 > Date.now());
});

test("no secret is in any error, log line or status", async () => {
  const status = await admin.client.status(url());
  const words = [JSON.stringify(status), ...cluster.logged].join("\n");
  assert.ok(Number(status["refused-denied"]) > 0);
  assert.ok(Number(status["refused-requests"]) > 0);
  for (const secret of [token, "PRIVATE KEY"]) assert.ok(!words.includes(secret));
});
