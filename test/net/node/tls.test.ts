import assert from "node:assert/strict";
import { test } from "node:test";
import { TLSSocket } from "node:tls";
import { formatOwnerUri, readCertificateOwner, readOwner } from "@quorate/net/node";

const nameOf = (cluster, owner) => `URI:${formatOwnerUri(cluster, owner)}`;

test("a certificate has an owner only if it names exactly one, unquoted and well-formed", () => {
  const node = nameOf("c", { node: 3 });
  for (const [subjectaltname, owner] of [
    [`DNS:one.example, ${node}`, { cluster: "c", node: 3 }],
    [nameOf("it's mine", { client: "a b" }), { cluster: "it's mine", node: 0 }],
    [`${node}, ${node}`, null],
    [`DNS:"a", ${node}`, null],
    ["URI:quorate://%/node/3", null],
    ["URI:quorate://c/node/0", null],
    [undefined, null],
  ])
    assert.deepEqual(readOwner({ subjectaltname }), owner);
});

test("only a TLS connection with a verified certificate has an owner", () => {
  const getPeerCertificate = () => ({ subjectaltname: nameOf("c", { node: 3 }) });
  const owners = [
    [TLSSocket, true],
    [TLSSocket, false],
    [Object, true],
  ].map(([{ prototype }, authorized]) =>
    readCertificateOwner(Object.assign(Object.create(prototype), { authorized, getPeerCertificate })),
  );
  assert.deepEqual(owners, [{ cluster: "c", node: 3 }, null, null]);
});
