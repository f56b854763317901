import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { IS_ABRIDGED } from "../abridged.ts";
import { SMALL_UP } from "../quorate/small-up.ts";
import { PrintedLines } from "../examples/chat-servers.ts";
import { limitText } from "../real-time.ts";
import { runIn } from "./installed.ts";

/** Follows the guide from an empty folder, with the tarball of the release. */
export function testApplication(installed) {
  const end = IS_ABRIDGED ? "" : " to a restore without its file";
  test(`an application lives from init through changed rules and a migration${end}`, async (t) => {
    const folder = join(installed().folder, "..", `quorate-application-${process.pid}`);
    mkdirSync(folder);
    t.after(() => rmSync(folder, { recursive: true }));
    const succeeds = async (...words) => {
      const { code, stdout, stderr } = await runIn(folder, ...words);
      assert.equal(code, 0, `${words.join(" ")}\n${stdout}${stderr}`);
      return stdout;
    };
    const install = (...words) => succeeds("npm", "install", "--prefer-offline", "--no-audit", "--no-fund", ...words);
    copyFileSync(join(installed().folder, installed().tarball), join(folder, "quorate.tgz"));
    await install("--prefix", ".", "./quorate.tgz");
    const bin = join(folder, "node_modules/quorate/bin/quorate.js");
    await succeeds(bin, "init");
    await install();
    await succeeds("npx", "tsc", "--declaration", "--emitDeclarationOnly", "--noEmit", "false", "--outDir", "types");

    const [restoredPort, ...ports] = await freePorts(1 + SMALL_UP.nodes);
    const start = (...args) => {
      const child = spawn(bin, args, { cwd: folder, env: { ...process.env, NODE_OPTIONS: "" } });
      const ended = once(child, "exit");
      const stop = () => (child.kill("SIGINT"), ended);
      return { out: new PrintedLines(child), errors: new PrintedLines({ stdout: child.stderr }), stop };
    };
    let endpoints = ports.map((port) => `127.0.0.1:${port}`);
    const quorate = (...args) => succeeds(bin, ...args, "--endpoints", endpoints.join(), "--timeout", limitText(60));
    /** Returns the number of the line. */
    const edit = (old, next) => {
      const source = readFileSync(join(folder, "app.ts"), "utf8");
      assert.ok(source.includes(old), old);
      writeFileSync(join(folder, "app.ts"), source.replace(old, next));
      return source.slice(0, source.indexOf(old)).split("\n").length;
    };
    const withdraw = () => quorate("room", "call", "accounts", "ann", '{"withdraw":100}');
    const dev = start("up", "--app", "app.ts", "--ports", ports.join(), ...SMALL_UP.flags);
    try {
      await dev.out.find("is in force in all groups");
      const printed = await succeeds("env", `QUORATE_ENDPOINTS=${endpoints.join()}`, "npm", "start");
      assert.match(printed, /balance: 9750.*Her payments: 1\nReceipt 1: 250 cents to ben/su);

      const line = edit("balance -= cents)", "balance -= cents +)");
      await dev.errors.find(`app.ts:${line}:`);
      assert.equal(await withdraw(), "9650\n");
      edit("cents +)", "cents + 1)");
      await dev.out.find("only the code changes");
      await quorate("deploy", "app.ts");
      assert.equal(await withdraw(), "9549\n");
      edit("  methods: {", "  migrations: { doubled: (old) => ({ balance: 2 * old.balance }) },\n  methods: {");
      await dev.out.find("+ migration accounts.doubled");
      await quorate("deploy", "app.ts");
      assert.equal(await withdraw(), "18997\n");
      if (IS_ABRIDGED) return;
      await quorate("snapshot", "save", "backup");
    } finally {
      await dev.stop();
    }

    rmSync(join(folder, "app.ts"));
    const withoutFlags = start("up", "--ports", ports.join());
    try {
      await withoutFlags.out.find("Ctrl-C");
      assert.equal(await withdraw(), "18896\n", "the data folder remembers the application");
    } finally {
      await withoutFlags.stop();
    }

    assert.match(
      await succeeds(bin, "snapshot", "restore", "backup", "--data", "restored", "--cluster", "copy", "--nodes", "1"),
      /--allow-deploy/u,
    );
    endpoints = [`127.0.0.1:${restoredPort}`];
    const flags = ["--cluster", "copy", "--id", "1", "--data", "restored/1", "--peers", `1=${endpoints[0]}`];
    const restored = start("serve", ...flags, "--allow-deploy");
    try {
      await restored.out.find("");
      assert.equal(await withdraw(), "18896\n");
      assert.match(await quorate("room", "get", "accounts", "ben"), /20500/u);
      assert.match(await quorate("deploy", "status"), /app\.ts/u);
    } finally {
      await restored.stop();
    }
  });
}
