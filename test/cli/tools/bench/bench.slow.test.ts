import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { connect, startTestCluster, type TestCluster } from "quorate";

import { quorate as command } from "../../../quorate/command.ts";

let cluster: TestCluster;
before(async () => {
  cluster = await startTestCluster({ nodes: 1 });
});
after(() => cluster.stop());

test("quorate bench measures puts, gets and lock rounds, and leaves nothing behind", async () => {
  const args = ["bench", "--callers", "8", "--duration", "200ms", "--endpoints", cluster.endpoints.join(",")];
  const { code, stdout, stderr } = await command([...args, "--json"]);
  assert.equal(code, 0, stderr);
  const { rows } = JSON.parse(stdout) as {
    rows: { what: string; callers: number; perSecond: number; p50Ms: number; p99Ms: number; failed: number }[];
  };
  assert.deepEqual(
    rows.map(({ what, callers }) => `${what} ${callers}`),
    ["puts 1", "puts 8", "gets 1", "gets 8", "lock rounds 1", "lock rounds 8"],
  );
  for (const { perSecond, p50Ms, p99Ms, failed } of rows) {
    assert.ok(perSecond > 0 && p50Ms > 0 && p50Ms <= p99Ms);
    assert.equal(failed, 0);
  }
  await using quorate = connect(cluster.endpoints);
  let changed = (): void => undefined;
  const left = await quorate.kv.follow("", { onChange: () => changed() });
  // On a busy machine, the session may end a little later than the command.
  while (left.size > 0) await new Promise<void>((resolve) => (changed = resolve));
  assert.match((await command(args)).stdout, /^ +per second +half within[^]*\nputs, one by one +\d+/);
});

test("quorate bench --availability says how many nines its calls can show", async () => {
  const args = ["bench", "--endpoints", cluster.endpoints.join(","), "--availability"];
  const { code, stdout, stderr } = await command([...args, "1s"]);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /of \d+ calls (was down. So many calls can show at most|were down: .* or) [\d.]+ nines/);
  assert.match((await command([...args, "60"])).stderr, /needs a unit/);
  assert.match((await command([...args, "1s", "--callers", "8"])).stderr, /cannot be used with/);
});
