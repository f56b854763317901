import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { connect, type Socket } from "node:net";
import { after, test } from "node:test";
import type { ClientPort, NetLimits } from "@quorate/net";
import { type NodeTls, formatOwnerUri } from "@quorate/net/node";
import { createCounters } from "../../../packages/net/src/counters.ts";
import { Admission } from "../../../packages/net/src/node/admission.ts";
import { toCountedAddress } from "../../../packages/net/src/node/client-address.ts";
import { makeAuthority, makeCertificate } from "../../../packages/cli/src/security/make-certificates.ts";
import { closing, listening, rawSocket, until } from "../sockets.ts";

const sockets: Socket[] = [];
after(() => {
  for (const socket of sockets) socket.destroy();
});

/** Opens `count` connections that send nothing, from any address of the loopback network. */
async function silent(port: number, count: number, localAddress = "127.0.0.1"): Promise<readonly Socket[]> {
  const made: Socket[] = [];
  for (let n = 0; n < count; n++) {
    const socket = connect({ port, host: "127.0.0.1", localAddress }).on("error", () => undefined);
    await once(socket, "connect");
    made.push(socket);
  }
  sockets.push(...made);
  return made;
}

/** A client port that accepts every connection and never replies. */
function quietPort(): ClientPort {
  return {
    accept: (make) => {
      const ignore = (): void => undefined;
      make({ opened: ignore, message: ignore, alive: ignore, drained: ignore, closed: ignore });
    },
    acceptNode: () => undefined,
    connections: () => 0,
    counters: () => ({}),
    receiveRelay: () => undefined,
    askNode: () => undefined,
    close: () => undefined,
  };
}

test("of the connections that say nothing the oldest are closed, and one that speaks gets through", async () => {
  const listener = await listening({ clients: quietPort(), limits: { handshakesMax: 3 } });
  const made = await silent(listener.port, 8);
  await until(() => made.filter(({ closed }) => closed).length === 5);
  assert.deepEqual(
    made.map(({ closed }) => closed),
    [true, true, true, true, true, false, false, false],
  );
  const client = await rawSocket(`${listener.endpoint}/client`);
  await silent(listener.port, 8);
  await until(() => (listener.counters()["closed-handshakes"] ?? 0) >= 13);
  assert.equal(client.end, null);
  client.close();
  await closing(listener);
});

test("without descriptors for more than the log, silent connections are closed, and then the new one", async () => {
  let free = 2;
  const listener = await listening({ clients: quietPort(), hasDescriptors: () => free-- > 0 });
  const made = await silent(listener.port, 3);
  await until(() => made.every(({ closed }) => closed));
  assert.equal(listener.counters()["refused-at-accept"], 1);
  free = Infinity;
  const [next] = await silent(listener.port, 1);
  const client = await rawSocket(`${listener.endpoint}/client`);
  assert.equal(next!.closed, false);
  client.close();
  await closing(listener);
});

test("silent connections from one address only close each other", async () => {
  const listener = await listening({ clients: quietPort(), limits: { handshakesPerAddressMax: 2 } });
  const others = await silent(listener.port, 2, "127.0.0.2");
  const made = await silent(listener.port, 5);
  await until(() => made.filter(({ closed }) => closed).length === 3);
  assert.deepEqual(
    [...others, ...made].map(({ closed }) => closed),
    [false, false, true, true, true, false, false],
  );
  assert.equal(listener.counters()["closed-handshakes"], 3);
  await closing(listener);
});

/** A port whose path `/kept` keeps its connection open, and which answers only `/done`. */
async function slowPort(limits: Partial<NetLimits>) {
  let arrivals = 0;
  const listener = await listening({
    limits,
    http({ url }, response, connection) {
      if (url === "/kept") connection.keepOpen();
      if (url === "/done") response.on("close", () => (arrivals += 1)).end();
      else arrivals += 1;
    },
  });
  const ask = async (path: string): Promise<Socket> => {
    const expected = arrivals + 1;
    const [socket] = await silent(listener.port, 1);
    socket!.resume().write(`GET ${path} HTTP/1.1\r\nhost: node\r\n\r\n`);
    await until(() => arrivals === expected || socket!.closed);
    assert.equal(socket!.closed, false, `the request for ${path} gets through`);
    return socket!;
  };
  return { listener, ask };
}

for (const limit of ["handshakesMax", "handshakesPerAddressMax"]) {
  test(`at ${limit}, idle connections are closed before busy ones, and kept ones never`, async () => {
    const { listener, ask } = await slowPort({ [limit]: 3 });
    const open = [await ask("/kept"), await ask("/kept"), await ask("/kept"), await ask("/kept"), await ask("/busy")];
    const idle = [await ask("/done"), ...(await silent(listener.port, 1))];
    open.push(...(await silent(listener.port, 2)));
    await until(() => [...open, ...idle].filter(({ closed }) => closed).length >= idle.length);
    assert.deepEqual([open.some(({ closed }) => closed), idle.every(({ closed }) => closed)], [false, true]);
    await closing(listener);
  });

  test(`at ${limit}, slow requests cannot keep out a new connection`, async () => {
    const { listener, ask } = await slowPort({ [limit]: 3 });
    const busy = [await ask("/busy"), await ask("/busy"), await ask("/busy")];
    await ask("/done");
    await until(() => busy.some(({ closed }) => closed));
    assert.deepEqual(
      busy.map(({ closed }) => closed),
      [true, false, false],
    );
    await closing(listener);
  });
}

/** Certificates for a port with TLS. */
async function certificates(): Promise<NodeTls> {
  const authority = await makeAuthority("c");
  const uri = formatOwnerUri("c", { node: 1 });
  return {
    ca: authority.cert,
    ...(await makeCertificate(authority, { name: "node-1", uri, hosts: ["127.0.0.1"], days: 1 })),
  };
}

for (const [what, options] of [
  ["a connection", {}],
  ["a connection with TLS", { tls: await certificates() }],
] as const) {
  test(`${what} that does not finish its handshake in time is closed, and counted`, async () => {
    const listener = await listening({ clients: quietPort(), limits: { clientHelloMs: 50 }, ...options });
    const [socket] = await silent(listener.port, 1);
    socket!.resume();
    // The beginning of a TLS record, and of a request line.
    socket!.write(Uint8Array.of(0x16, 0x03, 0x01).subarray(0, "tls" in options ? 3 : 0));
    await once(socket!, "close");
    assert.equal(listener.counters()["closed-slow-handshakes"], 1);
    await closing(listener);
  });

  test(`${what} that has sent nothing does not delay the end of the port`, async () => {
    const listener = await listening({ clients: quietPort(), limits: { clientHelloMs: 100_000 }, ...options });
    const [socket] = await silent(listener.port, 1);
    await closing(listener);
    await until(() => socket!.closed);
  });
}

test("the time limit of a handshake does not end a reply that takes longer", async () => {
  let reply = (): void => undefined;
  let arrived = (_hasArrived: boolean): void => undefined;
  const listener = await listening({
    limits: { clientHelloMs: 50 },
    http: (_request, response) => {
      reply = (): void => void response.end("late");
      arrived(true);
    },
  });
  let slow: Promise<Response>;
  let hasArrived: boolean;
  // On a busy machine, the limit may pass before the request is sent.
  do {
    slow = fetch(`http://127.0.0.1:${listener.port}/`);
    hasArrived = await new Promise((resolve) => {
      arrived = resolve;
      slow.catch(() => resolve(false));
    });
  } while (!hasArrived);
  const [later] = await silent(listener.port, 1);
  later!.resume();
  await once(later!, "close");
  reply();
  assert.equal(await (await slow).text(), "late");
  await closing(listener);
});

test("connections are counted by their IPv4 address, or by their IPv6 network", () => {
  const counted = [
    ["192.0.2.7", "192.0.2.7"],
    ["::ffff:192.0.2.7", "192.0.2.7"],
    ["2001:db8:1:2:3:4:5:6", "2001:db8:1:2::/64"],
    ["2001:db8:1:2::9", "2001:db8:1:2::/64"],
    ["2001:db8::1:2:3:4:5", "2001:db8:0:1::/64"],
    ["::1", "0:0:0:0::/64"],
    ["fe80::1%eth0", "fe80:0:0:0::/64"],
  ];
  for (const [remoteAddress, expected] of counted) assert.equal(toCountedAddress({ remoteAddress }), expected);
});

test("only connections that are still in their handshake count towards the limits", (t) => {
  const limits = { handshakesMax: 3, handshakesPerAddressMax: 2, clientHelloMs: 60_000 };
  const admission = new Admission({ limits, hasDescriptors: () => true, counters: createCounters() });
  const [made, destroyed] = [[], []];
  t.after(() => made.map((socket) => admission.removeUpgraded(socket)));
  const add = (host) => {
    const remotePort = made.length;
    const destroy = () => destroyed.push(remotePort);
    made.push(Object.assign(new EventEmitter(), { remoteAddress: `192.0.2.${host}`, remotePort, destroy }));
    admission.addConnection(made.at(-1));
    return made.at(-1);
  };
  add(1).emit("close");
  admission.removeUpgraded(add(1));
  for (const host of [2, 1, 1]) add(host);
  assert.deepEqual(destroyed, []);
  for (const host of [1, 3]) add(host);
  assert.deepEqual(destroyed, [3, 2]);
});
