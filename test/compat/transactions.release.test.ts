import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { routerOf } from "@quorate/client";
import { decodeReport, RANGES_ADDRESS, RANGES_MACHINE, rangesCommands, rangesQueries } from "@quorate/machine";
import { connect, freePorts } from "quorate";
import { Processes, until } from "./processes.ts";
import { loadMachines, PRESENT, SECOND_RELEASE, useRelease, withoutHistory } from "./releases.ts";

test(
  "transactions are not active before the upgrade; after it, a client of the second release waits for a reserved room",
  { skip: withoutHistory(SECOND_RELEASE) },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-reserved-"));
    const old = useRelease(SECOND_RELEASE, join(folder, "project"));
    const nodes = new Processes(folder, await freePorts(1), [
      "--cluster",
      "reserved",
      "--groups",
      "2",
      "--manual-upgrades",
    ]);
    const settings = { endpoints: nodes.endpoints, timeoutMs: 60_000 };
    const [oldClient, q] = [(await old.library()).connect(settings), connect(settings)];
    t.after(async () => {
      await Promise.all([oldClient.close(), q.close()]);
      await nodes.killAll();
      rmSync(folder, { recursive: true });
    });
    const oldRoom = oldClient.keyed((await loadMachines(old)).rooms).at("a");
    const rooms = q.keyed((await loadMachines(PRESENT)).rooms);
    const [a, b] = [rooms.at("a"), rooms.at("h")];
    const atomic = () => q.atomic().call(a, {}).call(b, {}).commit();
    const transact = () => q.transact(async (tx) => tx.in(b).call({ note: (await tx.in(a).read()).count }));
    const assertNotActive = async () => {
      for (const run of [atomic, transact]) await assert.rejects(run(), { code: "NOT_ACTIVE", outcome: "not-applied" });
    };
    await nodes.start(1, old);
    assert.equal(await oldRoom.call({}), 1);
    const { group } = await a.location();
    assert.notEqual((await b.location()).group, group);
    await assertNotActive();
    await assert.rejects(rooms.entries()[Symbol.asyncIterator]().next(), { code: "NOT_ACTIVE" });
    const keys = [];
    for await (const key of rooms.keys()) keys.push(key);
    assert.deepEqual(keys, ["a"]);
    await nodes.stop(1, "SIGTERM");
    await nodes.start(1, PRESENT);
    await assertNotActive();
    await nodes.run(PRESENT, "upgrade", "activate");
    assert.deepEqual((await atomic()).results, [2, 1]);

    const caller = routerOf(q.client).callerOf(group);
    const send = (command) => caller.call(RANGES_ADDRESS, rangesCommands.encode(command));
    const part = { kind: "command", index: 0, address: "rooms", command: encodeCbor(["a", {}]) };
    const attempt = { id: "held", coordinator: group, beganAt: 0, patienceMs: 60_000 };
    await a.read();
    await send({ kind: "reserve", attempt, claimant: null, parts: [{ ...part, expected: null, isNegated: false }] });
    const [reading, calling] = [oldRoom.read(), oldRoom.call({})];
    await until("the call is refused", async () => {
      const { bytes } = await caller.read(RANGES_MACHINE, rangesQueries.encode({ kind: "status" }));
      return decodeReport("status", bytes).claims > 0;
    });
    await send({ kind: "resolve", id: "held", committedAt: 1 });
    assert.ok((await reading).count >= 3);
    assert.equal(await calling, 4);
  },
);
