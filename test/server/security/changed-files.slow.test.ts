import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connect as connectTls } from "node:tls";
import { encodeClientHello } from "@quorate/net/codec";
import { formatOwnerUri } from "@quorate/net/node";
import { connect, type Quorate, type QuorateError } from "quorate";
import { WebSocket } from "ws";
import { NodeSecurity, tokenSource } from "../../../packages/server/src/security/node-security.ts";
import { readClientTls } from "../../../packages/server/src/security/tls-folder.ts";
import { hashOf, newToken } from "../../../packages/server/src/security/tokens.ts";
import { writeTokens } from "../../quorate/write-tokens.ts";
import { until } from "../../net/sockets.ts";
import { CLUSTER, type SecuredCluster, startSecured } from "./cluster.ts";

/** On a busy machine, a call may take long. Only the time limit of the test applies. */
const PATIENT = { timeoutMs: Infinity };

let cluster: SecuredCluster;
let tls: string;
let operator: Quorate;
before(async () => {
  cluster = await startSecured(3);
  tls = await cluster.certify("operator", formatOwnerUri(CLUSTER, { client: "operator" }));
  // A busy machine may delay renewals of the session for long, and its locks must last.
  operator = connect({ endpoints: cluster.endpoints, tls, sessionTtlMs: 300_000 });
});
after(async () => {
  await operator.close();
  await cluster.stop();
});

/** Returns the serial number of the certificate that a node presents to new connections. */
async function serialOf(endpoint: string): Promise<string> {
  const socket = connectTls({ host: "127.0.0.1", port: Number(endpoint.split(":")[1]), ca: cluster.authority.cert });
  await once(socket, "secureConnect");
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

test("nodes use renewed certificates without a restart, and present connections go on", async () => {
  const held = await operator.lock.acquire("during-renewal", PATIENT);
  const [first] = cluster.endpoints;
  const present = new WebSocket(`wss://${first}/client`, ["quorate.v1"], readClientTls(tls));
  await once(present, "open");
  present.send(encodeClientHello({ cluster: CLUSTER, credential: "" }));

  for (const [index, endpoint] of cluster.endpoints.entries()) {
    const node = index + 1;
    const before = await serialOf(endpoint);
    await cluster.certify(`node-${node}`, formatOwnerUri(CLUSTER, { node }), { hosts: ["127.0.0.1"] });
    while ((await serialOf(endpoint)) === before);
  }
  present.ping();
  await once(present, "pong");
  present.terminate();
  held.assertHeld();
  assert.equal((await operator.lock.describe("during-renewal", PATIENT)).occupantCount, 1);
  await held.release();
  // On a busy machine, a node may close a connection because the other node is silent.
  assert.deepEqual(
    cluster.logged.filter((line) => line.includes("peer-lost") && !line.includes("silent")),
    [],
  );
});

test("a node keeps its certificate, and says why, if the changed files cannot be used", async () => {
  const [first] = cluster.endpoints;
  const before = await serialOf(first!);
  const file = join(cluster.folder, "node-1/tls.crt");
  const usable = readFileSync(file);
  writeFileSync(file, "no certificate");
  const isReported = (): boolean => cluster.logged.some((line) => line.includes("tls.crt is not a certificate in PEM"));
  while (!isReported()) assert.equal(await serialOf(first!), before);
  assert.equal(await serialOf(first!), before);
  writeFileSync(file, usable);
});

test("a client whose token was removed is refused by the next node, too, when its own node stops", async () => {
  const token = cluster.addToken("short", { read: [""] });
  const client = (endpoints: readonly string[]): Quorate => connect({ endpoints, tls: cluster.trustOnly, token });
  const codeAt = async (endpoint: string): Promise<string> => {
    const quorate = client([endpoint]);
    const code = await quorate.kv.get("a", { level: "stale" }).then(
      () => "",
      (error: unknown) => (error as QuorateError).code,
    );
    await quorate.close();
    return code;
  };
  for (const endpoint of cluster.endpoints) while ((await codeAt(endpoint)) !== "");
  const quorate = client(cluster.endpoints);
  assert.equal(await quorate.kv.get("a", PATIENT), null);

  cluster.removeToken("short");
  // A node that still knows the token may fail with another code, such as `DEADLINE`.
  for (const endpoint of cluster.endpoints) while ((await codeAt(endpoint)) !== "DENIED");
  await cluster.nodes[0]!.close();
  cluster.nodes[0] = null;
  const refusal = (): Promise<string> =>
    quorate.kv.get("a", { timeoutMs: 2_000 }).then(
      () => assert.fail("a node has answered"),
      (error: unknown) => (error as QuorateError).message,
    );
  // The client may need longer than one timeout to reach the next node.
  while (!(await refusal()).includes("this token is not known here"));
  await quorate.close();
});

test("a token that is removed while the node starts is refused soon after", async () => {
  const file = join(cluster.folder, "early.json");
  const [token, grants] = [newToken(), { read: [], write: [], lock: [], machines: [], metrics: false, admin: true }];
  writeTokens(file, [{ name: "early", sha256: hashOf(token), ...grants }]);
  const security = new NodeSecurity({ cluster: CLUSTER, id: 1, tokens: file }, await tokenSource(file), (error) =>
    assert.fail(error),
  );
  const isKnown = (): boolean => typeof security.access!.admit(token, null) !== "string";
  assert.ok(isKnown());
  writeTokens(file, []);
  security.reloadOnChange(null as never); // Without TLS, it does not use the listener.
  await until(() => !isKnown());
  security.close();
});

test("a refused tokens file grants nothing, but revokes the tokens whose entries have changed", async (t) => {
  const file = join(cluster.folder, "edited.json");
  const entryOf = (name: string, more = {}) => ({ name, sha256: hashOf(name), write: ["a/"], ...more });
  const names = ["same", "removed", "disabled", "narrowed", "added"];
  const first = JSON.stringify({ tokens: names.slice(0, -1).map((name) => entryOf(name)) });
  writeFileSync(file, first);
  const reports: string[] = [];
  const security = new NodeSecurity({ cluster: CLUSTER, id: 1, tokens: file }, await tokenSource(file), (error) =>
    reports.push(error.message),
  );
  t.after(() => security.close());
  const known = (): string[] => names.filter((name) => typeof security.access!.admit(name, null) !== "string");
  writeFileSync(file, first.slice(0, 100));
  security.reloadOnChange(null as never);
  await until(() => reports.length > 0);
  assert.deepEqual(known(), names.slice(0, -1), "a file that is still being copied revokes nothing");

  const tokens = [
    entryOf("same"),
    entryOf("disabled", { disabled: true }),
    entryOf("narrowed", { write: ["a/b"] }),
    entryOf("added"),
  ];
  writeFileSync(file, JSON.stringify({ tokens }));
  await until(() => reports.some((text) => /"disabled" is unknown.*: "removed", "disabled", "narrowed"$/.test(text)));
  assert.deepEqual(known(), ["same"]);

  writeFileSync(file, JSON.stringify({ tokens: tokens.toSpliced(1, 1) }));
  await until(() => known().length > 1);
  assert.deepEqual(known(), ["same", "narrowed", "added"]);
});
