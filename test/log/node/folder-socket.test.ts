import assert from "node:assert/strict";
import fs from "node:fs";
import net from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { isListening, listenAt } from "../../../packages/log/src/node/folder-socket.ts";
import { errno, replace, temporaryFolder } from "./system.ts";

test("a socket works in a folder whose path is too long for an address", async (t) => {
  const folder = join(temporaryFolder(t), "x".repeat(150));
  fs.mkdirSync(folder);
  assert.equal(await isListening(folder, "s"), false);
  t.after(await listenAt(folder, "s"));
  assert.deepEqual([fs.readdirSync(folder), await isListening(folder, "s")], [["s"], true]);
});

/** A server or a connection that fails with this code. */
const failingSocket = (code) => ({ listen() {}, on: (event, listener) => event === "error" && listener(errno(code)) });

test("a shortage is an error, but a file system without sockets is not", async (t) => {
  let code = "EMFILE";
  replace(t, net, "createServer", () => failingSocket(code));
  await assert.rejects(listenAt("folder", "s"), { code });
  code = "EOPNOTSUPP";
  assert.equal(await listenAt("folder", "s"), null);
});

test("a socket with a full queue has a listener, and an unknown error is no proof that it has none", async (t) => {
  let code = "EAGAIN";
  replace(t, net, "connect", () => failingSocket(code));
  assert.equal(await isListening("folder", "s"), true);
  code = "EACCES";
  await assert.rejects(isListening("folder", "s"), { code });
});
