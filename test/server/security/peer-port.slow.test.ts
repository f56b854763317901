import assert from "node:assert/strict";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { after, before, test } from "node:test";
import { CloseCode } from "@quorate/net";
import { encodePeerHello, encodePeerMessage, encodeSender } from "@quorate/net/codec";
import { createPeerTransport, listen, type Listener, formatOwnerUri } from "@quorate/net/node";
import { WebSocket } from "ws";
import { LOG_VERSION_MAX } from "../../../packages/machine/src/contract/log-rules.ts";
import { makeAuthority } from "../../../packages/cli/src/security/make-certificates.ts";
import { readClientTls } from "../../../packages/server/src/security/tls-folder.ts";
import { clock, closing, until } from "../../net/sockets.ts";
import { CLUSTER, type SecuredCluster, startSecured } from "./cluster.ts";

let cluster: SecuredCluster;
before(async () => {
  cluster = await startSecured(3);
});
after(() => cluster.stop());

/**
 * Connects to the peer port of node 1 with a certificate, and says that it is a node. Returns the
 * HTTP status of the refusal, or the code with which the node closed the WebSocket.
 */
async function call(tls: string, name: string, node: number): Promise<number> {
  const socket = new WebSocket(`wss://${cluster.endpoints[0]}/peer`, ["quorate.v1"], readClientTls(tls));
  const refused = once(socket, "unexpected-response").then(([, response]) => {
    socket.terminate();
    return (response as IncomingMessage).statusCode!;
  });
  socket.on("error", () => undefined);
  const machines = [{ name: "session", versionMin: 1, versionMax: LOG_VERSION_MAX }];
  const greeting = [
    encodeSender(0, { node, incarnation: 1, life: 1, unit: 0, unitAtStart: 0 }),
    encodePeerMessage({ kind: "announcement", machines, limits: {}, settings: {}, addresses: [] }),
  ];
  socket.on("open", () =>
    socket.send(encodePeerHello({ cluster: name, node, incarnation: 1, credential: "" }, greeting)),
  );
  return Promise.race([refused, once(socket, "close").then(([code]) => code as number)]);
}

const node2 = formatOwnerUri(CLUSTER, { node: 2 });

test("the peer port takes no WebSocket without the valid certificate of a node", async () => {
  const client = await cluster.certify("operator", formatOwnerUri(CLUSTER, { client: "operator" }));
  const expired = await cluster.certify("expired", node2, { days: -0.01 });
  const foreign = await cluster.certify("foreign", node2, { signer: await makeAuthority(CLUSTER) });
  for (const tls of [cluster.trustOnly, client, expired, foreign]) {
    assert.equal(await call(tls, CLUSTER, 2), 403, tls);
  }
});

test("a node can speak only for itself, and only in its own cluster", async () => {
  const other = await cluster.certify("other-cluster", formatOwnerUri("another", { node: 2 }));
  assert.equal(await call(other, CLUSTER, 2), CloseCode.denied);
  assert.equal(await call(other, "another", 2), CloseCode.wrongCluster);
  const thief = await cluster.certify("thief", formatOwnerUri(CLUSTER, { node: 3 }));
  assert.equal(await call(thief, CLUSTER, 2), CloseCode.denied);
  // The right certificate passes. But node 2 is connected already, with another disk.
  assert.equal(await call(await cluster.certify("right", node2), CLUSTER, 2), CloseCode.otherDisk);
});

test("a node sends nothing of the log to whoever took over the address of a peer", async () => {
  const node1 = await cluster.certify("node-1-again", formatOwnerUri(CLUSTER, { node: 1 }));
  const impostors = {
    "of another node": await cluster.certify("impostor", formatOwnerUri(CLUSTER, { node: 3 }), {
      hosts: ["127.0.0.1"],
    }),
    "of a client": await cluster.certify("client", formatOwnerUri(CLUSTER, { client: "x" }), { hosts: ["127.0.0.1"] }),
    "of another authority": await cluster.certify("forged", node2, {
      hosts: ["127.0.0.1"],
      signer: await makeAuthority(CLUSTER),
    }),
  };
  for (const [whose, folder] of Object.entries(impostors)) {
    const heard: Uint8Array[] = [];
    const listener = await new Promise<Listener>((resolve, reject) => {
      const accept = (open: Parameters<typeof transport.accept>[0]): void => {
        const socket = open({
          opened: () => undefined,
          alive: () => undefined,
          drained: () => undefined,
          closed: () => undefined,
          message: (bytes) => heard.push(bytes),
        });
        socket.send(encodePeerHello({ cluster: CLUSTER, node: 2, incarnation: 1, credential: "" }));
      };
      const peers = { accept, endpoints: new Map<number, string>() } as never;
      listen({ host: "127.0.0.1", port: 0, tls: readClientTls(folder), peers }, (error, listening) =>
        error === null ? resolve(listening) : reject(error),
      );
    });
    const transport = createPeerTransport({
      cluster: CLUSTER,
      node: 1,
      peers: new Map([
        [1, "wss://127.0.0.1:1"],
        [2, listener.endpoint],
      ]),
      clock,
      seed: 1,
      limits: { redialMsMin: 1, redialMsMax: 1 },
      tls: () => readClientTls(node1),
    });
    transport.open(
      () => assert.fail("a message was accepted"),
      () => undefined,
    );
    const link = (): { state: string; why: string } => transport.status().find(({ node }) => node === 2)!;
    await until(() => link().why.includes("certificate"));
    assert.notEqual(link().state, "open");
    assert.ok(heard.length <= 1, `a peer with the certificate ${whose} heard more than a hello`);
    transport.close();
    await closing(listener);
  }
});
