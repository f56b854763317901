import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { createNode, freePorts, fromReducer, keyed } from "quorate";
import { quorate } from "../../quorate/command.ts";

const data = await mkdtemp(join(tmpdir(), "quorate-key-versions-"));
after(() => rm(data, { recursive: true, force: true }));

type Wallet = number | { readonly sum: number };

function release(version: number, versionMin: number, upgrade?: (sum: Wallet) => Wallet) {
  return keyed(
    fromReducer<Wallet, number, number>({
      name: "wallets",
      version,
      versionMin,
      versionFor: () => 1,
      initial: version === 1 ? 100 : { sum: 0 },
      apply(state, add, at) {
        const sum = (at.version === 1 ? (state as number) : (state as { sum: number }).sum) + add;
        return [at.version === 1 ? sum : { sum }, sum];
      },
      ...(upgrade === undefined ? {} : { upgrade }),
    }),
  );
}

test("a release without `upgrade` starts only after `quorate upgrade convert` has converted all keys", async (t) => {
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const upgrade = (...args: string[]) => quorate(["upgrade", ...args, "--endpoints", endpoint]);
  const start = async (machine: ReturnType<typeof release>) => {
    const options = { cluster: "shop", id: 1, data, peers: { 1: endpoint }, groups: 1, onError: () => undefined };
    const node = await createNode({ ...options, machines: [machine] });
    t.after(() => node.close());
    return { wallets: node.keyed(machine), close: () => node.close() };
  };
  const first = await start(release(1, 1));
  await Promise.all(Array.from({ length: 1_200 }, (_none, index) => first.wallets.at(`key-${index}`).call(index + 1)));
  await first.close();

  const faulty = await start(release(2, 1, (sum) => (sum === 1_000 ? assert.fail() : { sum: sum as number })));
  assert.equal((await upgrade("activate")).code, 0);
  assert.equal(await faulty.wallets.at("new").call(5), 5);
  assert.match((await upgrade("status")).stdout, /^keys of wallets: 1200 of version 1, 1 of version 2\. .*convert$/m);
  const partly = await upgrade("convert");
  assert.deepEqual([partly.code !== 0, partly.stdout], [true, "keys of wallets: 1199 converted\n"]);
  assert.match(partly.stderr, /threw for 1 keys, such as "key-899"/);
  await faulty.close();
  await assert.rejects(start(release(2, 2)), { code: "LOG_OLDER", message: /1 keys of machine "wallets"/ });

  const corrected = await start(release(2, 1, (sum) => ({ sum: sum as number })));
  assert.equal((await upgrade("convert")).code, 0);
  const [{ keyed: counts }] = JSON.parse((await upgrade("status", "--json")).stdout);
  assert.deepEqual(counts, [{ machine: "wallets", keys: { 2: 1201 }, outdated: 0 }]);
  await corrected.close();
  assert.equal(await (await start(release(2, 2))).wallets.at("key-899").call(5), 1_005);
});
