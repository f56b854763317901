import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, liveConfig, startTestCluster } from "quorate";

import { killLeader } from "../../quorate/kill-leader.ts";

interface Shop {
  readonly color: string;
}

function checkShop(document: unknown): Shop {
  const { color } = (document ?? { color: "grey" }) as Partial<Shop>;
  if (typeof color !== "string") throw new TypeError("color must be a string");
  return { color };
}

test("a configuration follows its key while a leader dies, and keeps the last valid state", async () => {
  await using cluster = await startTestCluster();
  await using quorate = connect(cluster.endpoints);
  const events: string[] = [];
  let changed = (): void => undefined;
  const seen = async (event: string): Promise<void> => {
    while (events.at(-1) !== event) await new Promise<void>((resolve) => (changed = resolve));
  };
  const note = (event: string): void => {
    events.push(event);
    changed();
  };
  const config = await liveConfig(quorate, "config/shop", checkShop, {
    onChange: (next, previous) => note(`${previous.color} to ${next.color}`),
    onInvalid: (error) => note(error.message),
  });
  assert.equal(config.current.color, "grey", "the defaults, since there is no such key");
  await killLeader(cluster, quorate);
  await quorate.kv.put("config/shop", '{"color":"blue"}');
  await seen("grey to blue");
  await quorate.kv.put("config/shop", '{"color":7}');
  await seen("the configuration in the key config/shop is invalid: color must be a string");
  assert.equal(config.current.color, "blue");
  await assert.rejects(liveConfig(quorate, "config/shop", checkShop), { code: "BAD_OPTION", message: /color must be/ });
  await config.close();
  assert.equal(config.ended.aborted, true);
});
