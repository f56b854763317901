import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { formatOwnerUri } from "@quorate/net/node";
import {
  type CertificateWithKey,
  makeAuthority,
  makeCertificate,
} from "../../../packages/cli/src/security/make-certificates.ts";
import { readNodeTls } from "../../../packages/server/src/security/tls-folder.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-tls-folder-"));
after(() => rmSync(folder, { recursive: true }));

const authority = await makeAuthority("c");
const node = (signer: CertificateWithKey, days = 1) =>
  makeCertificate(signer, { name: "node 1", uri: formatOwnerUri("c", { node: 1 }), hosts: ["10.0.0.1"], days });
const { cert, key } = await node(authority);

/**
 * Reads a folder with these files as node 1 does. Returns why it is refused; empty if it is not.
 */
function refusal(files: { readonly ca?: string; readonly cert?: string; readonly key?: string }): string {
  writeFileSync(join(folder, "ca.crt"), files.ca ?? authority.cert);
  writeFileSync(join(folder, "tls.crt"), files.cert ?? cert);
  writeFileSync(join(folder, "tls.key"), files.key ?? key);
  try {
    readNodeTls(folder, "c", 1);
    return "";
  } catch (error) {
    assert.equal((error as { code?: unknown }).code, "BAD_OPTION");
    return (error as Error).message;
  }
}

test("the files of a node are accepted if they belong together", async () => {
  assert.equal(refusal({}), "");
  // While an authority is replaced, both are trusted.
  assert.equal(refusal({ ca: (await makeAuthority("c")).cert + authority.cert }), "");
});

test("files that do not belong together are refused, with the name of the wrong one", async () => {
  const other = await makeAuthority("c");
  assert.match(refusal({ key: (await node(authority)).key }), /tls\.key is not the key of .*tls\.crt/u);
  assert.match(refusal({ key: "half a k" }), /tls\.key is not a private key in PEM format/u);
  assert.match(refusal({ ca: other.cert }), /the authority in .*ca\.crt did not sign .*tls\.crt/u);
  assert.match(refusal({ ca: "" }), /ca\.crt is not a certificate in PEM format/u);
  assert.match(refusal({ cert: cert.slice(0, 100) }), /tls\.crt is not a certificate in PEM format/u);
  assert.match(refusal(await node(authority, -0.01)), /tls\.crt expired on/u);
});
