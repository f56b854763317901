import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

import { formatOwnerUri } from "@quorate/net/node";

import { parseNames, planNames } from "../../../packages/cli/src/security/certificate-names.ts";
import {
  inspectAuthority,
  makeAuthority,
  makeCertificate,
} from "../../../packages/cli/src/security/make-certificates.ts";
import { readNodeTls } from "../../../packages/server/src/security/tls-folder.ts";
import { lacks } from "../../deploy/files.ts";
import { quorate } from "../../quorate/command.ts";

const root = mkdtempSync(join(tmpdir(), "quorate-certs-"));
after(() => rmSync(root, { recursive: true }));

function folderWith(files: Record<string, string>, inside = ""): string {
  const folder = mkdtempSync(join(root, "certs-"));
  mkdirSync(join(folder, inside), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, inside, name), text);
  return folder;
}

const certs = (folder: string) => quorate(["certs", "--cluster", "c", "--peers", "1=a:1", "--folder", folder]);
const openssl = (cwd: string, line: string) => execFileSync("openssl", line.split(" "), { cwd, stdio: "pipe" });
const endOf = (pem: string | Buffer) => Date.parse(new X509Certificate(pem).validTo);
const skip = lacks("openssl", "version");

const HOSTS = ["node_1.internal", "küche.example", "10.0.0.1", "::1", "2001:db8::", "::ffff:10.0.0.1"];
const CLUSTERS = ["prod", "my_app", "küche", 'ann\'s "app", v2.', "😀".repeat(32)];
const nodes = await Promise.all(
  CLUSTERS.map(async (cluster) => {
    const authority = await makeAuthority(cluster);
    const uri = formatOwnerUri(cluster, { node: 1 });
    const { cert, key } = await makeCertificate(authority, {
      name: `node 1 of ${cluster}`,
      uri,
      hosts: HOSTS,
      days: 9,
    });
    return { cluster, authority, folder: folderWith({ "ca.crt": authority.cert, "tls.crt": cert, "tls.key": key }) };
  }),
);

test("a node accepts its certificate, whatever the names of cluster and hosts", () => {
  for (const { cluster, authority, folder } of nodes) {
    const certificate = new X509Certificate(readNodeTls(folder, cluster, 1).cert!);
    for (const address of HOSTS.slice(2)) assert.equal(certificate.checkIP(address), address);
    assert.ok(certificate.checkHost("xn--kche-0ra.example"));
    assert.ok(!inspectAuthority(authority).hasMalformedName);
  }
  assert.equal(formatOwnerUri("my_app", { node: 1 }), "quorate://my_app/node/1");
});

test("the certificates pass the strict verification of OpenSSL", { skip }, () => {
  for (const { folder } of nodes) openssl(folder, "verify -x509_strict -purpose sslserver -CAfile ca.crt tls.crt");
});

test("Go accepts the certificates", { skip: lacks("go", "version") }, () => {
  const program = `package main
    import ("crypto/tls"; "crypto/x509"; "os")
    func check(err error) { if err != nil { panic(err) } }
    func main() {
      for _, folder := range os.Args[1:] {
        pair, err := tls.LoadX509KeyPair(folder+"/tls.crt", folder+"/tls.key"); check(err)
        leaf, err := x509.ParseCertificate(pair.Certificate[0]); check(err)
        authority, err := os.ReadFile(folder + "/ca.crt"); check(err)
        roots := x509.NewCertPool()
        roots.AppendCertsFromPEM(authority)
        _, err = leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "10.0.0.1"}); check(err)
      }
    }`;
  const cwd = folderWith({ "main.go": program });
  const { status, stderr } = spawnSync("go", ["run", "main.go", ...nodes.map(({ folder }) => folder)], { cwd });
  assert.equal(status, 0, String(stderr));
});

test("an authority of another tool signs nothing beyond its end, and certs says so", { skip }, async () => {
  const folder = folderWith({}, "ca");
  const key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca/ca.key";
  openssl(folder, `req -x509 ${key} -subj /O=Org/CN=own_ca -days 3 -out ca/ca.crt`);
  const { code, stderr } = await certs(folder);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /^quorate: the authority expires at [^\n]*\n$/u);
  const { ca, cert } = readNodeTls(join(folder, "node-1"), "c", 1);
  assert.equal(endOf(cert!), endOf(ca!));
});

test("an expired authority, or one with another's key, signs nothing", async () => {
  const { cert, key } = await makeAuthority("c", -0.01);
  for (const [files, why] of [
    [{ "ca.crt": cert, "ca.key": key }, /expired at .* Make a new one/u],
    [{ "ca.crt": nodes[0]!.authority.cert, "ca.key": key }, /the key does not belong/u],
  ] as const) {
    const folder = folderWith(files, "ca");
    const { code, stderr } = await certs(folder);
    assert.equal(code, 2);
    assert.match(stderr, why);
    assert.ok(!existsSync(join(folder, "node-1")));
  }
});

test("a node reports the end of its authority if that comes first", { skip }, (context) => {
  const { authority, folder: node } = nodes[0]!;
  const copies = ["tls.crt", "tls.key"].map((name) => [name, readFileSync(join(node, name), "utf8")]);
  const folder = folderWith({ ...Object.fromEntries(copies), "long.crt": authority.cert, "ca.key": authority.key });
  openssl(folder, "x509 -in long.crt -signkey ca.key -days 1 -out ca.crt");
  const { ca, endsMs } = readNodeTls(folder, "prod", 1);
  assert.equal(endsMs, endOf(ca!));
  context.mock.method(Date, "now", () => endsMs + 1);
  assert.throws(() => readNodeTls(folder, "prod", 1), /the authority that signed .* expired/u);
});

test("an authority whose name Go refuses is recognized", () => {
  const { authority } = nodes[1]!;
  // Change the type of the name from UTF8String to PrintableString.
  const der = new X509Certificate(authority.cert).raw.toString("latin1").replaceAll(/\f(?=.Quorate)/gsu, "\x13");
  const cert = new X509Certificate(Buffer.from(der, "latin1")).toString();
  assert.ok(inspectAuthority({ ...authority, cert }).hasMalformedName);
});

test("further names survive a renewal and new nodes, and give no node the address of another", async () => {
  const folder = folderWith({});
  const run = (line: string) => quorate(["certs", "--cluster", "c", "--folder", folder, ...line.split(" ")]);
  const namesOf = (node: number) =>
    new X509Certificate(readNodeTls(join(folder, `node-${node}`), "c", node).cert!).subjectAltName;
  const expected = (node: number, host: string) =>
    `URI:quorate://c/node/${node}, DNS:${host}, DNS:localhost, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1, ` +
    "DNS:locks.example, IP Address:10.0.0.9, IP Address:2001:DB8:0:0:0:0:0:9";
  for (const line of [
    "--peers 1=a:1 --names Locks.example,10.0.0.9 --names 2001:db8::9,localhost",
    "--peers 1=a:1,2=b:1",
    "--peers 1=moved:1 --renew",
  ]) {
    const { code, stderr } = await run(line);
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" }, line);
  }
  assert.deepEqual([namesOf(1), namesOf(2)], [expected(1, "moved"), expected(2, "b")]);
  assert.doesNotMatch(new X509Certificate(readFileSync(join(folder, "client", "tls.crt"))).subjectAltName!, /DNS|IP/u);

  const plan = (hosts: Record<number, string>, given: readonly string[], renew = false) => {
    const listed = new Map(Object.entries(hosts).map(([node, host]) => [Number(node), host]));
    return planNames({ folder, hosts: listed, given, renew });
  };
  assert.throws(() => plan({ 1: "moved" }, ["B"], true), /b is the address of node 2/u);
  assert.throws(() => plan({ 3: "2001:DB8:0::9" }, []), /2001:db8::9 is the address of node 3/u);
  assert.throws(() => plan({ 1: "moved" }, ["new.example"]), /without the name new.example. Add --renew/u);
  assert.match(plan({ 1: "moved" }, ["new.example"], true).outdated.join(), /^the certificate of node 2 .* in new/u);
  // The certificates that are kept still have a name that is dropped.
  writeFileSync(join(folder, "ca", "names.txt"), "locks.example\n");
  assert.throws(() => plan({ 3: "10.0.0.9" }, []), /node 1 is valid for 10.0.0.9, the address of node 3/u);
  writeFileSync(join(folder, "node-1", "tls.crt"), "damaged");
  assert.deepEqual(plan({ 1: "a", 2: "b", 3: "10.0.0.9" }, [], true), { names: ["locks.example"], outdated: [] });
  writeFileSync(join(folder, "ca", "names.txt"), "locks.example:443\n");
  assert.throws(() => plan({ 1: "a" }, []), /names.txt is not a name/u);
});

test("a further name is a DNS name or an IP address, and nothing else", () => {
  assert.deepEqual(parseNames(HOSTS.join(", ")), HOSTS);
  const wrong = ["", "lb:443", "https://lb", "quorate://c/node/2", "*.example", "a/b", 'a"b', "a..b", "10.1", "[::1]"];
  for (const text of wrong) assert.throws(() => parseNames(text), /Give DNS names or IP addresses/u, text);
});
