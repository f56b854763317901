import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { connect, createServer, type TLSSocket } from "node:tls";
import { formatOwnerUri, type NodeTls } from "@quorate/net/node";
import {
  type CertificateWithKey,
  makeAuthority,
  makeCertificate,
} from "../../../packages/cli/src/security/make-certificates.ts";

/** The maximum length. The certificate has room for only a part of it. */
const CLUSTER = "c".repeat(64);

/** Connects one node to another one. Returns why either side refuses the certificate of the other. */
async function handshake(server: NodeTls, client: NodeTls): Promise<string> {
  const listener = createServer({ ...server, requestCert: true, rejectUnauthorized: false }).listen(0, "127.0.0.1");
  await once(listener, "listening");
  const { port } = listener.address() as AddressInfo;
  const accepted = once(listener, "secureConnection") as Promise<[TLSSocket]>;
  const outgoing = connect({ ...client, host: "127.0.0.1", port, rejectUnauthorized: false });
  try {
    const [[incoming]] = await Promise.all([accepted, once(outgoing, "secureConnect")]);
    return [outgoing, incoming].map(({ authorizationError: error }) => String(error ?? "")).join("");
  } finally {
    outgoing.destroy();
    listener.close();
  }
}

test("while an authority is replaced, nodes accept the certificates of the old and the new one", async () => {
  const authorities = [await makeAuthority(CLUSTER), await makeAuthority(CLUSTER)];
  const certify = (signer: CertificateWithKey, node: number) =>
    makeCertificate(signer, { name: "node", uri: formatOwnerUri("c", { node }), hosts: ["127.0.0.1"], days: 1 });
  const nodes = await Promise.all(authorities.map((signer, index) => certify(signer, index + 1)));
  for (const trusted of [authorities, authorities.toReversed()]) {
    const ca = trusted.map(({ cert }) => cert).join("");
    for (const server of nodes)
      for (const client of nodes) assert.equal(await handshake({ ...server, ca }, { ...client, ca }), "");
  }
});
