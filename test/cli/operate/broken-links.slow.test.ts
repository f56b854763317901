import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createNode, freePorts, type NodeEvent } from "quorate";

test("status names the address at which a node cannot reach a peer that runs", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-links-"));
  const peers = Object.fromEntries((await freePorts(3)).map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  let onEvent = (_event: NodeEvent): unknown => undefined;
  const nodes = await Promise.all(
    [1, 2, 3].map((id) =>
      createNode({
        cluster: "test",
        id,
        data: join(folder, String(id)),
        peers,
        onWaiting() {},
        onEvent: (event) => onEvent(event),
      }),
    ),
  );
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(folder, { recursive: true });
  });
  nodes[2]!.cutOff(true);
  await new Promise(
    (resolve) => (onEvent = (event) => event.kind === "peer-unreachable" && event.peer === 3 && resolve(event)),
  );
  const words = ["bin/quorate.js", "status", "--timeout", "30s", "--endpoints", Object.values(peers).join(",")];
  const output = await new Promise<string>((resolve) =>
    execFile(process.execPath, words, (_, stdout, stderr) => resolve(stdout + stderr)),
  );
  nodes[2]!.cutOff(false);
  assert.match(output, new RegExp(`node [12] cannot connect to node 3 at ws://${peers[3]}: \\w`));
});
