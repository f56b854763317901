import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { build } from "esbuild";
import { freePorts } from "quorate";

import { IS_ABRIDGED, sampleRows } from "../abridged.ts";
import { testApplication } from "./application.ts";
import { up } from "../quorate/command.ts";
import { findBrokenLinks, pagesIn } from "../docs/pages.ts";
import { installRelease, ROOT, runIn, succeeds } from "./installed.ts";
import { testBundler } from "./bundler.ts";
import { type Installed, testGuides } from "./guide-examples.ts";
import { testReadme } from "./readme.ts";
import { testRooms } from "./rooms-example.ts";
import { testRunbook } from "./runbook.ts";

/** Uses what the README and the guides use; checked as an ES module and as CommonJS. */
const TYPED = `
import { connect, createNode, compare, election, fromReducer, operation, QuorateError } from "quorate";
import type { AcquireOptions, CallOptions, Kv, KvEntry, MachineDefinition, Quorate, ReducerShape } from "quorate";
import { createEngine } from "quorate/paxos";
import { simulate } from "quorate/sim";
const counter = fromReducer({ name: "c", version: 1, initial: 0, apply: (sum: number, add: number) => [sum + add, "done"] as const });
export async function use(options: CallOptions): Promise<string> {
  const { kv, lock, machine, close }: Quorate = connect("127.0.0.1:7401");
  const entry: KvEntry | null = await kv.get("a");
  await lock.withLock("demo", (held) => Promise.resolve(held.token));
  // @ts-expect-error the command is a number
  await machine(counter).call("3");
  const answer: string = await machine(counter).call(3, options);
  await close();
  return answer + entry?.text;
}
export const all = [createNode, compare, election, operation, QuorateError, createEngine, simulate];
export type All = [AcquireOptions, Kv, MachineDefinition<ReducerShape<number, number, string>>];
`;

/** Puts a value, reads it back, and takes a lock. */
const CLIENT = `
async function main() {
  const { kv, lock, close } = connect(ENDPOINTS);
  await kv.put("greeting", "hello");
  console.log((await kv.get("greeting")).text, await lock.withLock("demo", async (held) => held.token > 0));
  await close();
}
main();
`;

let installed: Installed;
let folder: string;

before(async () => {
  folder = await installRelease("@types/node@20", ...(IS_ABRIDGED ? [] : ["typescript@5.0"]));
  const bin = join(folder, "node_modules/quorate/bin/quorate.js");
  const tarball = readdirSync(folder).find((name) => name.endsWith(".tgz"))!;
  installed = { folder, tarball, bin, cluster: await up(await freePorts(3), join(folder, "data"), [], bin) };
});
after(async () => {
  await installed.cluster.stop();
  rmSync(folder, { recursive: true });
});

// First, since the revisions that the guide shows are those of a new cluster.
testGuides(() => installed);

describe("the release, installed alone into an empty folder", () => {
  // An idle cluster would take CPU time from the long tests that follow, and they start their own.
  after(() => installed.cluster.stop());
  const client = (): string => CLIENT.replace("ENDPOINTS", JSON.stringify(installed.cluster.endpoints));

  test("has the manual, and the links of the README and of all pages for users work", () => {
    const root = join(folder, "node_modules/quorate");
    const pages = pagesIn(root).filter((page) => !page.startsWith("docs/internals/"));
    assert.ok(pages.includes("docs/guide/choose.md"));
    assert.deepEqual(findBrokenLinks(root, ["README.md", ...pages]), []);
  });

  test("has nothing to build when npm packs it for the folder that init writes", async () => {
    const prepared = await runIn(join(folder, "node_modules/quorate"), "npm", "run", "prepare");
    assert.equal(prepared.code, 0, prepared.stderr);
  });

  test("needs no build tool, and caches its compiled code", async () => {
    // The test runner names another folder for the cache.
    await succeeds(folder, "env", "-u", "NODE_COMPILE_CACHE", "node_modules/.bin/quorate", "--version");
    assert.deepEqual(readdirSync(join(folder, "node_modules/quorate/node_modules")), [".cache"]);
    const installed = readdirSync(join(folder, "node_modules"));
    for (const tool of ["esbuild", "tsx", "@quorate"]) assert.ok(!installed.includes(tool), tool);
  });

  test("connects from an ES module, and from CommonJS on a Node that cannot require ES modules", async () => {
    writeFileSync(join(folder, "client.mjs"), `import { connect } from "quorate";${client()}`);
    writeFileSync(join(folder, "client.cjs"), `const { connect } = require("quorate");${client()}`);
    const module = await runIn(folder, process.execPath, "client.mjs");
    assert.equal(module.stdout, "hello true\n", module.stderr);
    const common = await runIn(folder, process.execPath, "--no-experimental-require-module", "client.cjs");
    assert.equal(common.stdout, "hello true\n", common.stderr);
  });

  test("connects from a bundled page, which has no modules of Node", async () => {
    writeFileSync(join(folder, "page.js"), `import { connect } from "quorate";${client()}`);
    const outfile = join(folder, "bundle.mjs");
    await build({ entryPoints: [join(folder, "page.js")], outfile, bundle: true, format: "esm", platform: "browser" });
    assert.doesNotMatch(readFileSync(outfile, "utf8"), /["']node:/u);
    const page = await runIn(folder, process.execPath, "--experimental-websocket", "--no-warnings", "bundle.mjs");
    assert.equal(page.stdout, "hello true\n", page.stderr);
  });

  test("connects from a bundled server, in which the files of the package have other places", async () => {
    writeFileSync(join(folder, "server.js"), `import { connect } from "quorate";${client()}`);
    const outfile = join(folder, "bundled", "server.cjs");
    await build({ entryPoints: [join(folder, "server.js")], outfile, bundle: true, format: "cjs", platform: "node" });
    const elsewhere = mkdtempSync(join(tmpdir(), "quorate-bundled-"));
    copyFileSync(outfile, join(elsewhere, "server.cjs"));
    const server = await runIn(elsewhere, process.execPath, "server.cjs");
    rmSync(elsewhere, { recursive: true });
    assert.equal(server.stdout, "hello true\n", server.stderr);
  });

  test("runs a node and a client though all timers are faked, as test runners do before any import", async () => {
    const program = `
      for (const name of ["setTimeout", "setInterval", "setImmediate"]) globalThis[name] = () => 0;
      const { connect, createNode, freePorts } = await import("quorate");
      const [port] = await freePorts(1);
      const peers = new Map([[1, "127.0.0.1:" + port]]);
      const node = await createNode({ cluster: "c", id: 1, data: "faked", peers });
      const { kv, close } = connect([node.endpoint]);
      console.log((await kv.put("a", "b")).revision > 0);
      await close();
      await node.close();`;
    writeFileSync(join(folder, "faked.mjs"), program);
    const { stdout, stderr } = await runIn(folder, process.execPath, "faked.mjs");
    assert.equal(stdout, "true\n", stderr);
  });

  test("runs the state machine of an ES module on separate nodes", async () => {
    const machine = `import { fromReducer } from "quorate";
      export const sum = fromReducer({ name: "sum", version: 1, initial: 0, apply: (sum, add) => [sum + add, sum + add] });`;
    const program = `import { connect, startTestCluster } from "quorate";
      import { sum } from "./sum.mjs";
      const cluster = await startTestCluster({ nodes: 1, machines: ["sum.mjs"] });
      const { machine, close } = connect(cluster.endpoints);
      console.log(await machine(sum).call(3));
      await close();
      await cluster.stop();`;
    writeFileSync(join(folder, "sum.mjs"), machine);
    writeFileSync(join(folder, "summing.mjs"), program);
    const { stdout, stderr } = await runIn(folder, process.execPath, "summing.mjs");
    assert.equal(stdout, "3\n", stderr);
  });

  for (const { version, home } of sampleRows([
    { version: "the present TypeScript", home: () => ROOT },
    { version: "TypeScript 5.0", home: () => folder },
  ])) {
    test(`checks under ${version}, as ES module and CommonJS, declarations included`, async () => {
      const files = ["typed.mts", "typed.cts"];
      for (const file of files) writeFileSync(join(folder, file), TYPED);
      const options = "--noEmit --strict --target es2022 --module node16 --moduleResolution node16 --types node";
      const tsc = join(home(), "node_modules/typescript/bin/tsc");
      const { code, stdout, stderr } = await runIn(folder, process.execPath, tsc, ...options.split(" "), ...files);
      assert.deepEqual({ code, stdout }, { code: 0, stdout: "" }, stdout + stderr);
    });
  }
});

testApplication(() => installed);
if (!IS_ABRIDGED) {
  testRooms(() => folder);
  testReadme("the tarball", () => join(installed.folder, installed.tarball));
  testBundler(() => installed);
  testRunbook(() => folder);
}
