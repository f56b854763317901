import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { WebSocket } from "ws";
import { quorate, up } from "../../../quorate/command.ts";

function handshake(endpoint: string, origin: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = new WebSocket(`${endpoint}/client`, "quorate.v1", { origin });
    socket.on("open", () => (socket.terminate(), resolve("open"))).on("error", ({ message }) => resolve(message));
  });
}

test("all nodes of quorate up let in the pages of --origins, and no others", async (t) => {
  const data = mkdtempSync(join(tmpdir(), "quorate-origins-"));
  const cluster = await up(await freePorts(3), data, ["--origins", "http://localhost:5173/"]);
  t.after(() => cluster.stop().then(() => rmSync(data, { recursive: true })));
  for (const { endpoint } of cluster.replicas) {
    assert.equal(await handshake(endpoint, "http://localhost:5173"), "open");
    for (const other of ["http://localhost:5174", "https://example.org"])
      assert.match(await handshake(endpoint, other), /403/u);
  }
});

test("quorate up reads QUORATE_ORIGINS, and refuses what is no origin", async () => {
  const { code, stderr } = await quorate(["up"], { QUORATE_ORIGINS: "localhost:5173" });
  assert.equal(code, 2);
  assert.match(stderr, /^quorate: "localhost:5173" is not an origin/u);
});
