/** The token function, the default time limit, and the warnings of `connect`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connectFrom, connectLiteFrom } from "@quorate/sdk";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "../client/fake-cluster.ts";

const NO_BYTES = new Uint8Array(0);
const tokenOf = (app: string): string => `quorate_${"x".repeat(43)}.${app}`;

/** One node, which refuses the token `wrong`. */
function createWorld() {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 1);
  const [tokens, warnings]: string[][] = [[], []];
  const createDial =
    ({ token }) =>
    (endpoint, events) => {
      tokens.push(token);
      if (token !== "wrong") return cluster.dial(cluster.endpoints[0], events);
      clock.after(1, () => events.closed({ code: "DENIED", why: "unknown token" }));
      return { send() {}, close() {}, queuedBytes: 0 };
    };
  const onWarning = (message: string) => void warnings.push(message);
  const platform = { clock, createDial, seed: 5, owner: "", staysAtOneNode: false, onWarning };
  /** Returns the error of a call, or "ok", after `ms`. */
  const outcomeOf = async (call: Promise<unknown>, ms = 12_000) => {
    let outcome;
    call.then(
      () => (outcome = "ok"),
      (error) => (outcome = error),
    );
    await clock.pass(ms);
    return outcome;
  };
  return { cluster, endpoints: ["ws://node:1"], platform, tokens, warnings, outcomeOf };
}

for (const connect of [connectFrom, connectLiteFrom]) {
  test(`${connect.name} asks for the token of each new connection, and keeps its session`, async () => {
    const { cluster, endpoints, platform, tokens, outcomeOf } = createWorld();
    let token = "old\n";
    const { client } = connect(platform, { endpoints, token: async () => token });
    assert.equal(await outcomeOf(client.call("m", NO_BYTES), 100), "ok");
    const { id } = await client.session();
    token = "new";
    cluster.cut(1);
    assert.equal(await outcomeOf(client.call("m", NO_BYTES), 1_000), "ok");
    assert.deepEqual(tokens, ["old", "new"]);
    assert.equal((await client.session()).id, id);
  });

  test(`${connect.name} refuses a write with an idempotency key, and sends nothing`, async () => {
    const { endpoints, platform, tokens } = createWorld();
    const { kv, client } = connect(platform, { endpoints });
    const key = { idempotencyKey: "1" };
    for (const write of [kv.increment("a", 1, key), client.call("m", NO_BYTES, key)])
      await assert.rejects(write, { code: "BAD_OPTION", outcome: "not-applied", message: /idempotencyKey/u });
    assert.deepEqual(tokens, []);
  });

  test(`${connect.name} limits the wait for a lock by defaultTimeoutMs`, async () => {
    const { endpoints, platform, outcomeOf } = createWorld();
    const { lock } = connect(platform, { endpoints, token: () => new Promise(() => {}), defaultTimeoutMs: 500 });
    assert.match((await outcomeOf(lock.acquire("a"), 600)).message, /500 ms/u);
  });
}

const FAILURES = [
  { what: "throws", token: () => assert.fail("vault is down"), why: /threw: vault is down/u },
  { what: "rejects", token: () => Promise.reject(null), why: /threw: null/u },
  { what: "returns nothing", token: () => undefined, why: /returned undefined/u },
  { what: "returns bytes", token: () => Buffer.from("secret"), why: /returned a value of type object/u },
  { what: "returns a blank", token: () => " \n", why: /empty string/u },
  { what: "hangs", token: () => new Promise(() => {}), why: /did not return within/u },
];

for (const { what, token, why } of FAILURES) {
  test(`a token function that ${what} is reported, and the client recovers`, async () => {
    const { endpoints, platform, tokens, warnings, outcomeOf } = createWorld();
    let current: () => unknown = token;
    const { client } = connectFrom(platform, { endpoints, token: () => current(), defaultTimeoutMs: 11_000 });
    const error = await outcomeOf(client.call("m", NO_BYTES));
    assert.equal(error.code, "NO_REPLICA");
    assert.match(error.message, why);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], why);
    current = () => "right";
    assert.equal(await outcomeOf(client.call("m", NO_BYTES)), "ok");
    assert.deepEqual(tokens, ["right"]);
  });
}

test("a token that arrives after close() opens no connection", async () => {
  const { endpoints, platform, tokens, outcomeOf } = createWorld();
  const token = () => new Promise((resolve) => platform.clock.after(5_000, () => resolve("late")));
  const q = connectFrom(platform, { endpoints, token });
  await outcomeOf(q.kv.get("a"), 100);
  await outcomeOf(q.close());
  assert.deepEqual(tokens, []);
});

test("the first accepted token decides the scope, and another scope gets a warning", async () => {
  const { cluster, endpoints, platform, warnings, outcomeOf } = createWorld();
  let token = "wrong";
  const q = connectFrom(platform, { endpoints, token: () => token });
  assert.equal((await outcomeOf(q.transact(() => 1, { idempotencyKey: "k", request: "r" }))).code, "DENIED");
  for (token of [tokenOf("shop"), tokenOf("shop"), tokenOf("blog"), tokenOf("blog")]) {
    cluster.cut(1);
    assert.equal(await outcomeOf(q.client.call("m", NO_BYTES), 5_000), "ok");
  }
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /in quorate\.once\.blog, but this client keeps using those in quorate\.once\.shop\./u);
});

test("a token function makes the client use TLS for other machines", () => {
  const { client } = connectFrom(createWorld().platform, { endpoints: ["far:1", "localhost:1"], token: () => "t" });
  assert.deepEqual(
    client.endpoints().map(({ endpoint }) => endpoint),
    ["wss://far:1", "ws://localhost:1"],
  );
});

test("a second argument is refused with the right form but without its values, and so is an unknown field", () => {
  const { endpoints, platform } = createWorld();
  const message =
    /^connect\(endpoints\) cannot obey a further argument \(\{ token \}\)\. Pass one object, as in connect\(\{ endpoints, token \}\)/u;
  assert.throws(() => connectFrom(platform, endpoints, [{ token: "secret" }]), { code: "BAD_OPTION", message });
  assert.throws(() => connectFrom(platform, { endpoints, defaultTimeout: 1 }), /"defaultTimeoutMs" in place of/u);
});
