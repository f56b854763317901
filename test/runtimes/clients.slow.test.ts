/** Runs `program.mjs` on other runtimes than Node, and from bundles, against one node with TLS. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { build, type Format } from "esbuild";
import { createNode, freePorts, type EmbeddedNode } from "quorate";
import { releaseTest } from "../abridged.ts";
import { makeAuthority, makeCertificate } from "../../packages/cli/src/security/make-certificates.ts";
import { formatOwnerUri } from "../../packages/net/src/node/tls.ts";
import { findChunk } from "../quorate/built-internals.ts";
import { quorate } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";
import { ROOT } from "../runner/find.ts";

// No install script runs, so the programs stay in the packages for this platform.
const TOOLS = join(ROOT, ".ci/runtimes/node_modules");
const { platform, arch } = process;
const BUN = join(TOOLS, `@oven/bun-${platform}-${arch === "arm64" ? "aarch64" : arch}/bin/bun`);
const DENO = join(TOOLS, `@deno/${platform}-${arch}${platform === "linux" ? "-glibc" : ""}/deno`);
const WEBPACK = join(TOOLS, "webpack");

const folder = mkdtempSync(join(tmpdir(), "quorate-runtimes-"));
const source = join(folder, "project/program.mjs");
/** No `node_modules` is above this folder. */
const bundles = join(folder, "bundles");
const env = {
  NO_COLOR: "1",
  DO_NOT_TRACK: "1",
  BUN_RUNTIME_TRANSPILER_CACHE_PATH: "0",
  DENO_NO_UPDATE_CHECK: "1",
  DENO_DIR: join(folder, "deno"),
};
let node: EmbeddedNode;
let port: number;
let token: string;

function writeTlsFolder(name: string, ca: string, own?: { cert: string; key: string }): void {
  mkdirSync(join(folder, name));
  writeFileSync(join(folder, name, "ca.crt"), ca);
  if (own === undefined) return;
  writeFileSync(join(folder, name, "tls.crt"), own.cert);
  writeFileSync(join(folder, name, "tls.key"), own.key);
}

before(async () => {
  mkdirSync(join(folder, "project/node_modules"), { recursive: true });
  writeFileSync(join(folder, "project/package.json"), "{}");
  symlinkSync(ROOT, join(folder, "project/node_modules/quorate"));
  copyFileSync(join(ROOT, "test/runtimes/program.mjs"), source);
  const load = (...names: string[]) => `${names[0]}: require(${JSON.stringify(findChunk(...names))}).${names[0]}`;
  const internals = [load("dialWebSocket"), load("kv", "kvCodecs")];
  writeFileSync(join(folder, "project/internals.cjs"), `module.exports = { ${internals.join(", ")} };`);

  const authority = await makeAuthority("c");
  const ofNode = { name: "node", uri: formatOwnerUri("c", { node: 1 }), hosts: ["localhost"], days: 30 };
  const ofClient = { name: "client", uri: formatOwnerUri("c", { client: "app" }), hosts: [], days: 30 };
  writeTlsFolder("node", authority.cert, await makeCertificate(authority, ofNode));
  writeTlsFolder("client", authority.cert, await makeCertificate(authority, ofClient));
  writeTlsFolder("authority", authority.cert);
  writeTlsFolder("stranger", (await makeAuthority("c")).cert);

  const tokens = join(folder, "tokens.json");
  token = (await quorate(["token", "add", "app", "--admin", "--tokens", tokens])).stdout.trim();
  [port] = await freePorts(1);
  const addresses = { peers: { 1: `localhost:${port}` }, listen: `127.0.0.1:${port}` };
  const security = { tls: join(folder, "node"), tokens };
  node = await createNode({ cluster: "c", id: 1, data: join(folder, "data"), ...addresses, ...security });
});

after(async () => {
  await node?.close();
  rmSync(folder, { recursive: true });
});

async function bundleWithEsbuild(format: Format, file: string): Promise<string> {
  const outfile = join(bundles, file);
  const options = { bundle: true, minify: true, platform: "node", logLevel: "silent" } as const;
  assert.deepEqual((await build({ ...options, entryPoints: [source], format, outfile })).warnings, []);
  return outfile;
}

async function bundleWithWebpack(): Promise<string> {
  const stats = await promisify(createRequire(import.meta.url)(WEBPACK))({
    entry: source,
    target: "node",
    mode: "production",
    // Minifying would take longer than all other tests of this file.
    optimization: { minimize: false },
    output: { path: join(bundles, "webpack") },
  });
  assert.ok(!stats.hasErrors(), stats.toString("errors-only"));
  // Next.js fails where webpack only warns of an import that it cannot follow.
  const ourWarnings = stats.compilation.warnings.filter(({ module }) =>
    module?.resource?.startsWith(join(ROOT, "dist")),
  );
  assert.deepEqual(ourWarnings.map(String), []);
  return join(bundles, "webpack/main.js");
}

const NODE = process.execPath;
const DENO_PERMISSIONS = ["--allow-net", "--allow-read", "--allow-env", "--allow-sys"];

for (const { name, needs, command, declare = test } of [
  { name: "on Bun", needs: BUN, command: async () => [BUN, "--no-install", source] },
  { name: "on Deno", needs: DENO, command: async () => [DENO, "run", ...DENO_PERMISSIONS, source] },
  { name: "in CommonJS from esbuild", command: async () => [NODE, await bundleWithEsbuild("cjs", "esbuild.cjs")] },
  { name: "in an ES module from esbuild", command: async () => [NODE, await bundleWithEsbuild("esm", "esbuild.mjs")] },
  {
    name: "in a bundle from webpack",
    needs: WEBPACK,
    declare: releaseTest,
    command: async () => [NODE, await bundleWithWebpack()],
  },
]) {
  const skip = needs !== undefined && !existsSync(needs) && `${needs} is missing: run npm ci --prefix .ci/runtimes`;
  void declare(`${name}, a client takes a lock, and trusts only the right certificate`, { skip }, async () => {
    const [program, ...args] = await command();
    const input = JSON.stringify({ port, token, folder, name, timeoutMs: limitMs(30_000) });
    const options = { cwd: folder, env, timeout: limitMs(120_000) };
    const { stdout, stderr } = await promisify(execFile)(program, [...args, input], options);
    assert.equal(stderr, "");
    const { works, refusals, hasGlobalRequire } = JSON.parse(stdout);
    assert.deepEqual(works, {
      withToken: true,
      liteWithCertificate: true,
      assembled: true,
      seesPartialMessages: true,
      sharesErrorClass: true,
    });
    assert.match(refusals.otherAuthority, /self.signed certificate/u);
    assert.match(refusals.otherHost, /does not match|not valid for name/u);
    assert.equal(hasGlobalRequire, false);
  });
}
