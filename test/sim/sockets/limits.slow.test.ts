import assert from "node:assert/strict";
import dgram from "node:dgram";
import dns from "node:dns";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import https from "node:https";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import tls from "node:tls";
import express from "express";
import { findFailure } from "quorate/sim";
import { adviseOnTarget } from "../../../sim/src/simulate/platform/sockets/limits.ts";
import { writeProject } from "../simulate/modules/project.ts";

const ONE_RUN = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const HOST = "127.0.0.1";

async function findWitness(attempt) {
  const web = () => (async () => attempt())().catch(() => null);
  return (await findFailure({ ...ONE_RUN, processes: { web } })).failure?.witness ?? "none";
}

test("each limit fails the run with advice, even if the code catches the error, and nothing real is reached", async (t) => {
  const real = net.createServer(() => assert.fail("a real connection")).listen(0, HOST);
  t.after(() => real.close());
  await once(real, "listening");
  const { port } = real.address();
  const path = join(tmpdir(), `quorate-limits-${process.pid}.sock`);
  const lookup = (_host, _options, done) => done(null, HOST, 4);
  const attemptsByAdvice = {
    "TLSSocket of your own is not simulated: use": [() => new tls.TLSSocket(net.connect(port, HOST))],
    "HTTP/2 is not simulated: use": [
      () => http2.connect(`http://${HOST}:${port}`),
      () => http2.createServer().listen(0, HOST),
    ],
    "UDP is not simulated: use": [() => dgram.createSocket("udp4").bind(0, HOST)],
    "use a TCP port": [() => net.createServer().listen(path), () => http.get({ socketPath: path })],
  };
  for (const [advice, attempts] of Object.entries(attemptsByAdvice))
    for (const attempt of attempts) {
      const witness = await findWitness(() => net.createServer().listen(port, HOST) && attempt());
      assert.match(witness, new RegExp(String.raw`test\.ts\S+ .*${advice}`, "u"), String(attempt));
    }
  for (const attempt of [
    () => fetch(`https://${HOST}:${port}`),
    () => https.get(`https://${HOST}:${port}`),
    () => tls.connect(port, HOST),
    () => fetch(`http://${HOST}:${port}`),
    () => net.connect({ host: "web", port, lookup }),
  ])
    assert.match(await findWitness(attempt), /by its name \(web\).* has never listened at port/u);
});

test("a server that checks whether its port is free gets a remedy that works", async () => {
  const probe = () => once(net.connect(80, HOST), "connect");
  assert.match(await findWitness(probe), /createServer\(\)\.listen\(80\)\.close\(\)/u);
  const codes = new Set();
  const withRemedy = () => net.createServer().listen(80).close() && probe().catch(({ code }) => codes.add(code));
  assert.equal(await findWitness(withRemedy), "none");
  assert.deepEqual([...codes], ["ECONNREFUSED"]);
});

test("the address of a simulated peer has no name", async () => {
  const codes = new Set();
  const witness = await findWitness(async () => {
    dns.reverse(`::ffff:${HOST}`, (error) => codes.add(`callback ${error?.code}`));
    const { address } = await dns.promises.lookup("web");
    await dns.promises.reverse(address).catch(({ code }) => codes.add(`promise ${code}`));
  });
  assert.equal(witness, "none");
  assert.deepEqual([...codes], ["callback ENOTFOUND", "promise ENOTFOUND"]);
});

test("a connection of an earlier run fails the next one", async () => {
  let kept;
  function web() {
    net.createServer().listen(80);
    kept ??= net.connect(80, "web");
    kept.write("a");
  }
  assert.match(await findWitness(web), /two different runs/u);
  assert.match(await findWitness(web), /uses a connection of an earlier run/u);
  await once(kept.destroy(), "close");
});

test("the advice on an unknown host lists the known ones", () => {
  const tcp = { hostNames: ["web-1", "bank"], resolve: () => undefined };
  assert.match(adviseOnTarget(tcp, "web", 80), /\(web-1, bank\)\. No process is named "web"/u);
});

test("a limit that only middleware meets names its packages", async (t) => {
  const library = writeProject(t, {
    "node_modules/metrics/index.cjs": `module.exports = () => require("node:dgram").createSocket("udp4");`,
  });
  const { default: middleware } = await import(library.href);
  const witness = await findWitness(() => {
    express().use(middleware).listen(80);
    return fetch("http://web/");
  });
  assert.match(witness, /through metrics, router/u);
});
