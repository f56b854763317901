import assert from "node:assert/strict";
import { test } from "node:test";
import type { Code } from "@quorate/base";
import { type Client, createClient } from "@quorate/client";
import { lock, lockMachine } from "@quorate/lock";
import type { Caller } from "@quorate/machine";
import { TestClock } from "../../test-clock.ts";
import { FakeCluster } from "../../client/fake-cluster.ts";
import { LogOfOne } from "../log-of-one.ts";

const { command: commandCodec, result: resultCodec } = lockMachine.codecs;

/** A client whose session expires before the log applies its first acquire command. */
class World {
  readonly log = new LogOfOne();
  readonly clock = new TestClock();
  readonly cluster = new FakeCluster(this.clock, 1);
  readonly client: Client;
  /** Whether the node stops after each acquire command, so that the reply is lost. */
  stopsAfterAcquire = false;

  constructor() {
    const { clock, cluster, log } = this;
    this.client = createClient({ endpoints: cluster.endpoints, dial: cluster.dial, clock, seed: 5 });
    cluster.applyCommand = ({ session, command: bytes }) => {
      log.liveSessions.add(session);
      const command = commandCodec.decode(bytes);
      if (command.kind === "acquire" && this.stopsAfterAcquire) cluster.stop(1);
      return resultCodec.encode(log.apply(session, command));
    };
  }

  /**
   * Calls `acquire` while the client is disconnected. The session expires, and then the client
   * connects again. The acquisition must fail with `error`.
   */
  async failInNewerSession(acquire: () => Promise<unknown>, error: { readonly code: Code }): Promise<void> {
    const { clock, cluster } = this;
    await Promise.all([this.client.session(), clock.pass(10)]);
    cluster.stop(1);
    await clock.pass(10);
    const rejected = assert.rejects(acquire(), error);
    await clock.pass(10);
    cluster.liveSessions.clear();
    cluster.down.clear();
    await clock.pass(6_000);
    await rejected;
  }

  /** The status of a lock request in the only live session. */
  requestStatus(claim: number): string {
    assert.equal(this.cluster.liveSessions.size, 1);
    const [session] = this.cluster.liveSessions;
    return this.log.status(session!, claim);
  }
}

test("if the reply to an acquisition in a newer session is lost, its lock request is cancelled, and no other one", async () => {
  const world = new World();
  const { clock, cluster } = world;
  const locks = lock(world.client, clock);
  world.stopsAfterAcquire = true;
  await world.failInNewerSession(() => locks.acquire("a", { timeoutMs: 5_000 }), { code: "DEADLINE" });
  assert.match(world.requestStatus(1), /^held/);

  world.stopsAfterAcquire = false;
  const next = locks.acquire("b", { timeoutMs: 0 });
  cluster.down.clear();
  await clock.pass(2_000);
  assert.equal(world.requestStatus(1), "none");
  (await next).assertHeld();
  assert.match(world.requestStatus(2), /^held/);
  const [again] = await Promise.all([locks.tryAcquire("a"), clock.pass(10)]);
  again!.assertHeld();
});

test("if an acquisition is aborted after its first attempt, the lock request of this attempt is cancelled", async () => {
  const world = new World();
  const { client, clock } = world;
  const controller = new AbortController();
  const caller: Caller = {
    ...client,
    call: async (...command) => {
      const reply = await client.call(...command);
      controller.abort();
      return reply;
    },
  };
  await world.failInNewerSession(() => lock(caller, clock).acquire("a", { signal: controller.signal }), {
    code: "ABORTED",
  });
  assert.equal(world.requestStatus(1), "none");
});
