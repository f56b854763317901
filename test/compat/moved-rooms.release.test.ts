import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { Processes, until } from "./processes.ts";
import { loadMachines, PRESENT, SECOND_RELEASE, useRelease, withoutHistory } from "./releases.ts";

test(
  "rooms of an upgraded cluster move only by consent, and a client of the second release follows them",
  { skip: withoutHistory(SECOND_RELEASE) },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-moved-"));
    const old = useRelease(SECOND_RELEASE, join(folder, "project"));
    const nodes = new Processes(folder, await freePorts(1), ["--cluster", "moved", "--groups", "2"]);
    const client = (await old.library()).connect({ endpoints: nodes.endpoints });
    t.after(async () => {
      await client.close();
      await nodes.killAll();
      rmSync(folder, { recursive: true });
    });
    const { rooms: machine } = await loadMachines(old);
    const rooms = client.keyed(machine);
    const keys = Array.from({ length: 40 }, (_, index) => `room ${index}`);
    const callAll = async () => new Set(await Promise.all(keys.map((key) => rooms.at(key).call({}))));
    await nodes.start(1, old);
    assert.deepEqual(await callAll(), new Set([1]));
    await nodes.stop(1, "SIGTERM");
    await nodes.start(1, PRESENT);
    await until("the groups are upgraded", async () => /allow-moves/u.test(await nodes.run(PRESENT, "range", "list")));
    await assert.rejects(nodes.run(PRESENT, "group", "add"), /range allow-moves/u);
    await nodes.run(PRESENT, "range", "allow-moves", machine.name);
    const watches = keys.map((key) => rooms.at(key).watch()[Symbol.asyncIterator]());
    await Promise.all(watches.map((watch) => watch.next()));
    assert.match(await nodes.run(PRESENT, "group", "add", "--count", "2"), /added groups 4, 5/u);
    assert.deepEqual(await callAll(), new Set([2]));
    for (const watch of watches) while ((await watch.next()).value.count !== 2);
    const owners = await Promise.all(keys.map(async (key) => (await rooms.at(key).location()).group));
    assert.deepEqual(new Set(owners), new Set([2, 3, 4, 5]));
    await assert.rejects(rooms.keys()[Symbol.asyncIterator]().next(), { code: "BAD_COMMAND" });

    // A backup, and the folder of the stopped node, both restore the moved rooms.
    await nodes.run(PRESENT, "snapshot", "save", join(folder, "live.snap"));
    await nodes.stop(1, "SIGKILL");
    await nodes.run(
      PRESENT,
      "snapshot",
      "save",
      join(folder, "disk.snap"),
      "--data",
      join(folder, "1"),
      "--machine",
      PRESENT.machines,
    );
    for (const name of ["live", "disk"]) {
      const restored = new Processes(join(folder, name), await freePorts(1), ["--cluster", name]);
      t.after(() => restored.killAll());
      await nodes.run(
        PRESENT,
        "snapshot",
        "restore",
        join(folder, `${name}.snap`),
        "--data",
        join(folder, name),
        "--nodes",
        "1",
        "--cluster",
        name,
      );
      await restored.start(1, PRESENT);
      await using quorate = (await PRESENT.library()).connect(restored.endpoints);
      const present = quorate.keyed((await loadMachines(PRESENT)).rooms);
      assert.deepEqual(new Set(await Promise.all(keys.map((key) => present.at(key).call({})))), new Set([3]));
      assert.match(await restored.run(PRESENT, "range", "report"), /nothing to report/u);
      await restored.killAll();
    }
  },
);
