import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { connect, freePorts } from "quorate";
import { exampleFolder } from "../docs/run-examples.ts";
import { Processes, until } from "./processes.ts";
import { loadMachines, PRESENT, SECOND_RELEASE, useRelease, withoutHistory } from "./releases.ts";

/** Version 2 of the rooms: `{ tell }` sends the date to another room, as its note. */
const MACHINES = `import { fromReducer, keyed } from "quorate";
import { account, rooms as old } from ${JSON.stringify(pathToFileURL(PRESENT.machines).href)};
export { account };
export const rooms = keyed(fromReducer({
  ...old.reducer, version: 2, versionMin: 1, versionFor: ({ tell }) => (tell ? 2 : 1), dates: true, effects: true,
  apply(state, command, at, room) {
    if (command.tell) room.send("rooms", command.tell, { note: room.dateMs });
    return old.reducer.apply(state, command, at);
  },
}));`;

test(
  "while a node runs the second release, rooms work and refuse dates and effects; afterwards they have both",
  { skip: withoutHistory(SECOND_RELEASE) },
  async (t) => {
    await using folder = exampleFolder();
    // Within this repository, the old nodes' machines would import the present package.
    const project = mkdtempSync(join(tmpdir(), "quorate-dated-"));
    t.after(() => rmSync(project, { recursive: true }));
    const old = useRelease(SECOND_RELEASE, project);
    const present = { ...PRESENT, machines: join(folder.path, "machines.mjs") };
    writeFileSync(present.machines, MACHINES);
    const nodes = new Processes(folder.path, await freePorts(3), ["--cluster", "dated", "--groups", "2"]);
    await using q = connect({ endpoints: nodes.endpoints });
    const patient = { timeoutMs: 60_000 };
    const rooms = q.keyed((await loadMachines(present)).rooms);
    const tell = () => rooms.at("a").call({ tell: "b" } as never, patient);
    try {
      await Promise.all([1, 2, 3].map((id) => nodes.start(id, old)));
      for (const id of [1, 2, 3]) {
        assert.equal(await rooms.at("a").call({}, patient), id);
        await assert.rejects(tell(), { code: "NOT_ACTIVE", outcome: "not-applied" });
        await nodes.stop(id, "SIGTERM");
        await nodes.start(id, present);
      }
      const isNotActive = (error: { code: string }) => (assert.equal(error.code, "NOT_ACTIVE"), 0);
      await until("version 2 is in force", async () => (await tell().catch(isNotActive)) === 4);
      await until("the effect has arrived", async () => (await rooms.at("b").read(null, patient)).count > 0);
      const { count, note } = await rooms.at("b").read(null, patient);
      assert.ok(count === 1 && (note as number) > 1e12);
      assert.match(await nodes.run(present, "date", "reset"), /^no date is ahead/u);
      assert.deepEqual(nodes.log.match(/^.*(?:MACHINE_FAULT|DIVERGED).*$/gmu), null);
    } finally {
      await q.close();
      await nodes.killAll();
    }
  },
);
