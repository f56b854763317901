import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { connect, freePorts, room } from "quorate";
import { bytes, kill, Testbed, toFlags } from "../etcd/servers.ts";
import { BIN } from "../quorate/command.ts";
import { ROOT } from "../runner/find.ts";

const FILES = ["bin/quorate.js", "bin/package.json", "package.json", "dist"];
const EXECUTABLE = "../bin/node";
const REPLACED = [EXECUTABLE, "bin/quorate.js", "dist/runner/main.js", "dist/page.html"];

const counters = room({ name: "counters", state: 0, methods: { add: () => 0, hang: () => 0 } });
const sourceOf = (step: number) => `import { room } from "quorate";
export const counters = room({ name: "counters", state: 0, methods: { add: (c) => (c.state += ${step}), hang() { for (;;); } } });`;

test(
  "a node goes on after its installation, with Node.js and its working directory, was removed and then replaced",
  { skip: process.platform !== "linux" && "only Linux can start a removed executable" },
  async (context) => {
    const bed = new Testbed(context);
    const installed = join(bed.folder, "release");
    for (const name of FILES) cpSync(join(ROOT, name), join(installed, name), { recursive: true });
    cpSync(realpathSync(process.execPath), join(installed, EXECUTABLE));
    // Some builds of Node.js find their libraries by the path of their folder, which must therefore stay.
    symlinkSync(join(realpathSync(process.execPath), "../../lib"), join(bed.folder, "lib"));
    symlinkSync(join(ROOT, "node_modules"), join(installed, "node_modules"));
    const [address, etcd] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    const limit = "methodMsMax=1000,checkpointEntries=5";
    const flags = toFlags({ cluster: "one", id: 1, peers: `1=${address}`, data: "../data", groups: 1, etcd, limit });
    const node = bed.start(join(installed, EXECUTABLE), ["bin/quorate.js", "serve", "--allow-deploy", ...flags], {
      cwd: installed,
      stdio: ["ignore", "pipe", "ignore"],
    });
    await once(node.stdout!, "readable");
    await using q = connect(address!);
    const counter = q.room(counters).at("a", { timeoutMs: 60_000 });
    const run = (...args: string[]) =>
      bed.run(process.execPath, [BIN, ...args, `--endpoints=${address}`, "--timeout=1m"]);
    const deploy = (step: number) => (
      writeFileSync(join(bed.folder, "app.ts"), sourceOf(step)),
      run("deploy", "app.ts")
    );

    rmSync(join(installed, EXECUTABLE));
    rmSync(installed, { recursive: true });
    await deploy(1);
    assert.equal(await counter.add(), 1);
    await assert.rejects(counter.hang(), { message: /ran for more than 1000 ms/u });

    for (const name of REPLACED) {
      mkdirSync(dirname(join(installed, name)), { recursive: true });
      writeFileSync(join(installed, name), "another release", { mode: 0o755 });
    }
    await deploy(10);
    assert.equal(await counter.add(), 11);
    assert.equal(await (await fetch(`http://${address}/`)).text(), readFileSync(join(ROOT, "dist/page.html"), "utf8"));
    for (const path of ["metrics", "readyz"]) assert.equal((await fetch(`http://${address}/${path}`)).status, 200);
    await bed.connect(`http://${etcd}`).call("Put", { key: bytes("a"), value: bytes("1") });
    assert.equal((await q.kv.get("a"))?.text, "1");
    await run("snapshot", "save", "backup.snap");
    await kill(node, "SIGTERM");
    assert.equal(node.exitCode, 0);
  },
);
