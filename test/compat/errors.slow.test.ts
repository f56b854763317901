/** Errors keep their fields between each pair of the last release and today's code. */
import assert from "node:assert/strict";
import { on, once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { decodeTuple, encodeCbor } from "@quorate/base";
import { createAskNode } from "@quorate/cluster";
import { placementRequestCodec, placementStatusCodec, TOPICS } from "@quorate/placement";
import { connect } from "@quorate/server/connect";
import { freePorts } from "quorate";
import { WebSocket } from "ws";
import {
  decodeServerFrames,
  encodeClientFrames,
  encodeClientHello,
} from "../../packages/net/src/codec/client-frame.ts";
import { ServerTag, SUB_PROTOCOL } from "../../packages/net/src/codec/tags.ts";
import { limitMs } from "../real-time.ts";
import { Processes, until } from "./processes.ts";
import { LAST_RELEASE, PRESENT, type Release, ROOT, useRelease, withoutHistory } from "./releases.ts";

const MACHINES = `
const decline = (_, [reason, refusal]) => quorate.refuse(reason, refusal ?? undefined);
const handlers = { version: 1, initial: 0, commands: { decline, accept: (state) => [state + 1, 0] }, queries: { check: decline } };
export const desk = quorate.fromReducer({ name: "desk", ...handlers });
export const desks = quorate.keyed(quorate.fromReducer({ name: "desks", ...handlers }));
`;
const NO_FUNDS = { code: "NO_FUNDS", data: { missing: 3n, id: new Uint8Array([1]) } };
const REFUSALS = [
  { reason: "too little money", refused: NO_FUNDS },
  { reason: "only a code", refused: { code: "A" } },
  { reason: "the machine refused it: plain", refused: undefined },
  { reason: "ends like a code \uFFFEgmFB9w==", refused: undefined },
];
const FLAGS = ["--cluster", "errors", "--groups", "2", "--actors"];
const options = { skip: withoutHistory(LAST_RELEASE) };

/** Starts a node of each named release, or pair of releases. Returns both releases, with machines that refuse on demand. */
async function start(t: TestContext, ...names) {
  const folder = mkdtempSync(join(ROOT, "quorate-test-"));
  const withDesks = (name: string, release: Release): Release => {
    const machines = join(folder, `${name}.mjs`);
    writeFileSync(machines, `${/^import .*$/mu.exec(readFileSync(release.machines, "utf8"))![0]}${MACHINES}`);
    return { ...release, machines };
  };
  const releases = {
    old: withDesks("old", useRelease(LAST_RELEASE, join(folder, "project"))),
    present: withDesks("present", PRESENT),
  };
  const nodes = new Processes(folder, await freePorts(names.length), FLAGS);
  t.after(async () => {
    await nodes.killAll();
    rmSync(folder, { recursive: true });
  });
  const releaseOf = (name) =>
    typeof name === "string"
      ? releases[name]
      : { ...releases[name.ofNode], machines: releases[name.ofMachines].machines };
  await Promise.all(names.map((name, index) => nodes.start(index + 1, releaseOf(name))));
  return { nodes, ...releases };
}

async function assertRefused(what: string, call: Promise<unknown>, { reason, refused }): Promise<void> {
  const error = await call.then(
    () => assert.fail(`${what} was not refused`),
    (thrown) => thrown,
  );
  assert.deepEqual(
    { what, code: error.code, outcome: error.outcome, reason: error.detail?.reason, refused: error.refused },
    { what, code: "REFUSED", outcome: "not-applied", reason, refused },
    error.stack,
  );
  assert.ok(error.message.startsWith(`${reason}. The `) || error.message.startsWith(`${reason}. Part `), error.message);
}

async function checkClient(nodes: Processes, release: Release): Promise<void> {
  const library = await release.library();
  const { desk, desks } = await import(pathToFileURL(release.machines).href);
  await using q = library.connect(nodes.endpoints);
  const [main, room] = [q.machine(desk), q.keyed(desks).at("a")];
  for (const refusal of REFUSALS) {
    const input = [refusal.reason, refusal.refused ?? null];
    await assertRefused("a call", main.decline(input), refusal);
    await assertRefused("a query", main.check(input), refusal);
    await assertRefused("a watch", Array.fromAsync(library.watchQuery(main.check, input)), refusal);
    await assertRefused(
      "a transaction",
      q.transact((tx) => tx.in(room).call(["decline", input])),
      refusal,
    );
    // Some of these rooms are in the other group.
    for (const key of ["b", "c", "d", "e"]) {
      const other = q.keyed(desks).at(key);
      const { reason, refused } = await q.atomic().call(other, ["accept"]).call(room, ["decline", input]).commit();
      assert.deepEqual({ reason, refused }, refusal);
    }
  }

  const idempotencyKey = release.name;
  await main.call(["accept", 1], { idempotencyKey });
  await assert.rejects(main.call(["accept", 2], { idempotencyKey }), { code: "REFUSED", reason: "key-reused" });
  await assert.rejects(main.read("no query"), { code: "BAD_COMMAND" });

  // The first write to a tenant is refused with the inner reason `needs-transaction`.
  const indexes = { byMail: { unique: ["mail"] } };
  const users = q.table(library.table({ name: "users", record: library.typed(), key: "id", indexes })).at(release.name);
  await users.insert({ id: 1, mail: "a" });
  await assert.rejects(users.insert({ id: 2, mail: "a" }), { code: "REFUSED", reason: "not-unique" });
}

async function checkActors(nodes: Processes, ofWorker: Release, ofCaller: Release): Promise<void> {
  const [working, calling] = [await ofWorker.library(), await ofCaller.library()];
  const define = ({ actor, refuse }) =>
    actor({ name: "clerk", initial: 0, handle: (_, index) => refuse(REFUSALS[index].reason, REFUSALS[index].refused) });
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  await using workerClient = working.connect(nodes.endpoints);
  const url = `http://127.0.0.1:${server.address().port}/`;
  await using worker = await working.serveActors(workerClient, [define(working)], { url });
  server.on("request", worker.handler);
  await using q = calling.connect(nodes.endpoints);
  for (const [index, refusal] of REFUSALS.entries())
    await assertRefused("an actor's call", q.actor(define(calling)).at("a").call(index), refusal);
}

/** Node 1 runs the last release. The command falls back on the plain request only after `BAD_COMMAND`. */
async function checkPlacementRequests(nodes: Processes): Promise<void> {
  await using q = connect(nodes.endpoints);
  await q.kv.get("a");
  const ask = createAskNode(q.client, limitMs(10_000));
  const askFor = async (node: number, namesNodes: boolean) =>
    placementStatusCodec.decode(
      await ask(node, TOPICS.placement, placementRequestCodec.encode({ group: 0, namesNodes })),
    );
  await assert.rejects(askFor(1, true), { code: "BAD_COMMAND" });
  const answers = [await askFor(1, false), await askFor(2, false), await askFor(2, true)];
  assert.deepEqual(
    answers.map(({ node }) => node),
    [1, 2, 2],
  );
}

/** Sends a read that only the leader can answer, and returns the message with its error. */
async function askThrough(endpoint: string): Promise<Uint8Array> {
  const socket = new WebSocket(`ws://${endpoint}/client`, SUB_PROTOCOL);
  try {
    await once(socket, "open");
    socket.send(encodeClientHello({ cluster: "", credential: "" }));
    const query = encodeCbor(["check", ["too little money", NO_FUNDS]]);
    const read = {
      kind: "read",
      id: 1,
      group: 1,
      passOn: true,
      level: "lease",
      minRevision: 0,
      machine: "desk",
      query,
    };
    socket.send(encodeClientFrames([read]));
    for await (const [message] of on(socket, "message", { close: ["close"] }))
      if (decodeTuple(message).some((item) => item[0] === ServerTag.error)) return message;
    assert.fail("the node has closed the connection");
  } finally {
    socket.terminate();
  }
}

test("today's client gets the fields of errors from a node of the last release", options, async (t) => {
  const { nodes, present } = await start(t, "old");
  await checkClient(nodes, present);
});

test("the last release's client, actor callers and workers get the fields of today's errors", options, async (t) => {
  const { nodes, old, present } = await start(t, "present");
  await checkClient(nodes, old);
  await checkActors(nodes, present, old);
  await checkActors(nodes, old, present);
});

for (const [ofNode, ofMachines] of [
  ["old", "present"],
  ["present", "old"],
])
  test(
    `the ${ofNode} node keeps the refusals of queries whose file imports the ${ofMachines} package`,
    options,
    async (t) => {
      const { nodes, ...releases } = await start(t, { ofNode, ofMachines });
      const library = await releases.present.library();
      const { desk } = await import(pathToFileURL(releases.present.machines).href);
      await using q = library.connect(nodes.endpoints);
      for (const refusal of REFUSALS)
        await assertRefused("a query", q.machine(desk).check([refusal.reason, refusal.refused ?? null]), refusal);

      const old = await releases.old.library();
      await using oldQ = old.connect(nodes.endpoints);
      for (const [client, { QuorateError }] of [
        [q, old],
        [oldQ, library],
      ]) {
        const { detail } = await client
          .machine(desk)
          .check(["no", NO_FUNDS])
          .catch((error) => error);
        const reworded = new QuorateError("REFUSED", "not-applied", "other words", detail);
        assert.deepEqual(reworded.refused, NO_FUNDS, "the other copy of the package rewords the error");
      }
    },
  );

test("nodes of both releases forward each other's refusals", options, async (t) => {
  const { nodes, old, present } = await start(t, "old", "present");
  for (const release of [old, present]) await checkClient(nodes, release);
  await checkPlacementRequests(nodes);
  for (const [leader, follower] of [
    [1, 2],
    [2, 1],
  ]) {
    await nodes.run(present, "member", "transfer", String(leader));
    let message: Uint8Array;
    await until("the follower has reached the leader", async () => {
      message = await askThrough(nodes.endpoints[follower - 1]);
      return decodeServerFrames(message).some(({ code }) => code === "REFUSED");
    });
    const { refusal } = decodeServerFrames(message).find(({ kind }) => kind === "error");
    assert.deepEqual([refusal.reason, refusal.refused], ["too little money", NO_FUNDS]);
    const text = decodeTuple(message).find((item) => item[0] === ServerTag.error)[5];
    const tail = encodeCbor([NO_FUNDS.code, NO_FUNDS.data]).toBase64();
    assert.equal(text, `the machine refused it: too little money\uFFFE${tail}`, "what a client of 0.9.0 reads");
  }
});
