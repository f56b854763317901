/** Workers check their callers with the cluster (actor rule 9). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { replyCodec, requestCodec } from "@quorate/actor";
import { isLaterRefusal, QuorateError } from "@quorate/base";
import { guardClient, NET_LIMITS } from "@quorate/net";
import { actor, CHECK_PASS_TOPIC, serveActors } from "@quorate/sdk";
import { ClientAccess, hashOf } from "@quorate/server/portable";
import { COUNTER, setUp } from "./setup.ts";

const NONE = { read: ["quorate/services/"], write: [], lock: [], machines: [], metrics: false, admin: false };
const TOKENS = Object.entries({
  worker: { write: ["quorate/services/"], machines: ["quorate.actors"] },
  caller: { machines: ["quorate.actors.counters"] },
  successor: { machines: ["quorate.actors.counters"] },
  reader: { read: [""] },
  neighbour: { machines: ["quorate.actors.counter", "quorate.actors.counters2"] },
}).map(([name, grants]) => ({ ...NONE, ...grants, name, sha256: hashOf(name) }));
/** How long a worker relies on a verdict. */
const VERDICT_MS = 500;

async function setUpRights(t, nodes = 1) {
  const accesses = new Map<number, ClientAccess>();
  const signers = { aheadMs: 0 };
  const perNode = ({ id, clock }) => {
    const access = new ClientAccess("c", TOKENS, () => clock.nowMs() + signers.aheadMs);
    accesses.set(id, access);
    const endOfTurn = (run) => clock.endOfTurn(run);
    const options = { access, owner: null, counters: { add: () => undefined }, limits: NET_LIMITS, endOfTurn };
    return { guard: (make) => guardClient(make, options), passSigner: access.passSigner };
  };
  const { cluster, world, network, definition } = await setUp(t, {}, { nodes, perNode });
  const atNode = (id: number) => ({ endpoints: [cluster.endpointOf(id)], staysAtEndpoints: true });
  const startWorker = async (url: string, options = {}) => {
    const q = cluster.connect({ token: "worker", ...options });
    const worker = await serveActors(q, [definition, actor({ ...COUNTER, name: "others" })], { url });
    network.listen(url, q.process, worker);
    return { q, send: async (request) => replyCodec.decode(await worker.receive(requestCodec.encode(request))) };
  };
  const sent = [];
  const startCaller = (token, options = {}) => {
    const q = cluster.connect({ token, onWarning: () => undefined, ...options });
    const deliver = network.sendFrom(q.process);
    const send = (url, request, signal) => (sent.push(requestCodec.decode(request)), deliver(url, request, signal));
    return (by: number) => q.actor(definition, { send }).at("k").call(by);
  };
  const remove = (name: string) => {
    for (const access of accesses.values()) access.replaceTokens(TOKENS.filter((each) => each.name !== name));
  };
  /** The last request, as a new call of a program that has picked up its pass. */
  const forged = (changes = {}) => {
    const last = sent.at(-1);
    return { ...last, call: { ...last.call, caller: "forger", number: last.call.number + 1 }, ...changes };
  };
  return { cluster, world, atNode, startWorker, startCaller, remove, forged, sent, signers };
}

test("only a token with the right for this kind of actor calls it, and the worker rarely asks the cluster", async (t) => {
  const { world, startWorker, startCaller } = await setUpRights(t);
  await startWorker("https://a/");
  for (const token of ["reader", "neighbour"])
    await assert.rejects(startCaller(token)(1), {
      code: "DENIED",
      outcome: "not-applied",
      message: /--actor counters/,
    });
  const call = startCaller("caller");
  assert.equal(await call(1), 1);
  assert.equal(await startCaller("worker")(1), 2);

  const checks = world.record(({ kind, frame }) => kind === "request" && frame.topic === CHECK_PASS_TOPIC);
  const startMs = world.nowMs;
  for (let count = 0; count < 50; count++) await call(0);
  assert.ok(checks.packets.length <= 1 + (world.nowMs - startMs) / VERDICT_MS);
});

test("a pass is good only for its worker and its kind of actor, and only until it expires", async (t) => {
  const { world, startWorker, startCaller, forged, signers } = await setUpRights(t);
  const own = await startWorker("https://a/");
  await startCaller("caller")(1);
  const other = await startWorker("https://b/");
  const { pass } = forged();
  assert.ok(!pass.includes(hashOf("caller")));
  const refusals = {
    "at another worker": () => other.send(forged()),
    "for another kind": () => own.send(forged({ actor: "others" })),
    "without a pass": () => own.send(forged({ pass: "" })),
    "with a longer lifetime": () => own.send(forged({ pass: pass.replace(/^(\d+\.\d+\.)/, "$19") })),
    "from a node that does not exist": () => own.send(forged({ pass: `9${pass}` })),
    "with rubbish": () => own.send(forged({ pass: "rubbish" })),
  };
  for (const [what, send] of Object.entries(refusals)) assert.equal((await send()).code, "DENIED", what);
  assert.equal((await own.send(forged())).kind, "result");
  signers.aheadMs = 600_000;
  await world.sleep(VERDICT_MS);
  assert.equal((await own.send(forged())).code, "DENIED");
});

test("the pass of a removed token ends, and a caller that has a new token goes on", async (t) => {
  const { world, atNode, startWorker, startCaller, remove, forged } = await setUpRights(t, 3);
  const worker = await startWorker("https://a/", atNode(1));
  let token = "caller";
  const [rotating, fixed] = [startCaller(() => token, atNode(2)), startCaller(token, atNode(2))];
  assert.deepEqual([await rotating(1), await fixed(1)], [1, 2]);
  token = "successor";
  remove("caller");
  await world.sleep(VERDICT_MS);
  assert.equal((await worker.send(forged())).code, "DENIED");
  await assert.rejects(fixed(1), (error) => isLaterRefusal(error) && error.outcome === "not-applied");
  assert.equal(await rotating(1), 3);
});

test("calls go on when the node that issued their pass restarts or dies", async (t) => {
  const { cluster, world, atNode, startWorker, startCaller, sent } = await setUpRights(t, 3);
  await startWorker("https://a/", atNode(1));
  const call = startCaller("caller", { endpoints: [2, 3].map((id) => cluster.endpointOf(id)), staysAtEndpoints: true });
  const issuer = () => cluster.node(Number.parseInt(sent.at(-1).pass));
  assert.equal(await call(1), 1);
  await issuer().restart();
  await world.sleep(VERDICT_MS);
  assert.equal(await call(1), 2);
  issuer().kill();
  await world.sleep(VERDICT_MS);
  assert.equal(await call(1), 3);
});

test("calls go on when the node that issued their pass reaches the caller, but no other node", async (t) => {
  const { cluster, world, startWorker, startCaller, sent } = await setUpRights(t, 3);
  await startWorker("https://a/");
  const call = startCaller("caller");
  assert.equal(await call(1), 1);
  const issuer = cluster.node(Number.parseInt(sent.at(-1).pass));
  world.cut([issuer], cluster.others(issuer));
  await world.sleep(VERDICT_MS);
  assert.equal(await call(1), 2);
});

test("calls go on when the worker's node cannot reach the node that issued their pass", async (t) => {
  const { cluster, world, atNode, startWorker, startCaller, sent } = await setUpRights(t, 3);
  // The worker stays at its node, which must still reach the leaders.
  const leaders = [await cluster.leader(1), await cluster.leader(2)];
  const issuer = cluster.nodes.find((node) => !leaders.includes(node));
  const [checker, third] = cluster.others(issuer);
  await startWorker("https://a/", atNode(checker.id));
  const call = startCaller("caller", { endpoints: [issuer, third].map(({ id }) => cluster.endpointOf(id)) });
  assert.equal(await call(1), 1);
  assert.equal(Number.parseInt(sent.at(-1).pass), issuer.id);
  world.cut([issuer], [checker]);
  await world.sleep(VERDICT_MS);
  assert.equal(await call(1), 2);
});

test("a worker serves no call while the nodes refuse to check its caller", async (t) => {
  const { world, startWorker, startCaller, forged } = await setUpRights(t);
  const { q, send } = await startWorker("https://a/");
  await startCaller("caller")(1);
  await world.sleep(VERDICT_MS);
  const refusal = await q.client
    .askNode(q.client.endpoints()[0].endpoint, "no-such-topic", new Uint8Array(0))
    .catch((error) => error);
  assert.ok(refusal instanceof QuorateError);
  q.client.askNode = () => Promise.reject(refusal);
  assert.equal((await send(forged({ pass: "" }))).kind, "retry");
});

test("a worker takes plain HTTP only from its own machine", async (t) => {
  const { cluster, definition } = await setUp(t);
  const q = cluster.connect();
  for (const url of ["http://10.0.0.7:8080/", "http://worker/", "http://0.0.0.0/", "http://127.0.0.1.example/"])
    await assert.rejects(serveActors(q, [definition], { url }), { code: "BAD_OPTION", message: /https:/ }, url);
  for (const url of ["http://localhost:1/", "http://[::1]:1/"]) await serveActors(q, [definition], { url });
  const { handler } = await serveActors(q, [definition], { url: "https://10.0.0.7/" });
  const sockets = [
    { socket: { remoteAddress: "10.0.0.8" }, isRefused: true },
    { socket: { remoteAddress: "::ffff:10.0.0.8" }, isRefused: true },
    { socket: { remoteAddress: "10.0.0.8", encrypted: true }, isRefused: false },
    { socket: { remoteAddress: "::ffff:127.0.0.1" }, isRefused: false },
  ];
  for (const { socket, isRefused } of sockets) {
    const status = await new Promise((writeHead) => handler({ method: "GET", socket }, { writeHead, end() {} }));
    assert.equal(status, isRefused ? 403 : 405, JSON.stringify(socket));
  }
});
