import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { codeCommands } from "../../packages/app/src/machines/code-messages.ts";
import { runRecordKinds } from "../../packages/app/src/run-records/run-record.ts";
import { catalogCommandVersions } from "../../packages/catalog/src/catalog-command.ts";
import { etcdCommands } from "../../packages/kv/src/etcd/codecs.ts";
import { keyspaceCommands } from "../../packages/kv/src/keyspace/machine/messages.ts";
import { kvCommands } from "../../packages/kv/src/machine/codecs.ts";
import { lockCommandVersions } from "../../packages/lock/src/machine/command.ts";
import { machineCommandVersions } from "../../packages/keyed/src/rooms/machine-commands.ts";
import { SESSION_SUPPORT } from "../../packages/machine/src/session/command.ts";
import { effectsCommandKinds } from "../../packages/keyed/src/effects/messages.ts";
import { rangesCommandKinds } from "../../packages/keyed/src/transactions/commands.ts";
import { lineOf, MACHINES, PINNED, SAMPLES, tryDecode } from "./commands.ts";
import { LAST_RELEASE } from "./releases.ts";

const PATHS = {
  kv: [...kvCommands.listPaths([]), ...etcdCommands.listPaths([]).map((path) => `etcd.${path}`)],
  keyspace: [...kvCommands.listPaths([]), ...keyspaceCommands.listPaths([])],
  lock: lockCommandVersions.listPaths([]),
  catalog: catalogCommandVersions.listPaths([]),
  ranges: rangesCommandKinds.listPaths([]),
  effects: effectsCommandKinds.listPaths([]),
  code: codeCommands.listPaths([]),
  app: [
    ...machineCommandVersions.listPaths([]),
    ...runRecordKinds.listPaths([]),
    "call with an idempotency key",
    "outcome with an idempotency key",
  ],
};
/** Keyspaces take neither nested transactions, nor the conditions that need a single log. */
const NEVER_TAKEN = /^keyspace transaction\.(?:\w+\.transaction|when\.(?:lockHeld|sessionLives))$/u;

const pinned = readFileSync(PINNED, "utf8").split("\n");
const supported = (name: string): number =>
  Number(pinned.find((line) => line.startsWith(`supports ${name} `))?.split(" ")[2] ?? 0);

test("the pinned commands are those of the last release", () => {
  assert.equal(pinned[0], `release ${LAST_RELEASE}`);
});

for (const [machine, definition] of Object.entries(MACHINES)) {
  test(`each kind of command of ${machine} has a sample`, () => {
    assert.deepEqual(Object.keys(SAMPLES[machine]!).sort(), PATHS[machine].toSorted());
  });

  test(`the last release understands exactly those commands of ${machine} whose versions it supports`, () => {
    const claimed: string[] = [];
    for (const [path, sample] of Object.entries(SAMPLES[machine]!)) {
      const name = `${machine} ${path}`;
      const bytes = definition.codecs.command.encode(sample).slice();
      const command = tryDecode(definition, bytes);
      assert.equal(command === null, NEVER_TAKEN.test(name), `the sample ${name} does not decode as it should`);
      if (command === null) continue;
      const [version, logVersion] = [definition.versionFor?.(command) ?? 1, definition.logVersionFor?.(command) ?? 1];
      assert.ok(version <= definition.version, `raise the version of the machine for ${name}`);
      assert.ok(logVersion <= SESSION_SUPPORT.versionMax, `raise the version of the log for ${name}`);
      if (version <= supported(machine) && logVersion <= supported("log"))
        claimed.push(lineOf(name, definition, command, bytes));
    }
    assert.deepEqual(
      claimed,
      pinned.filter((line) => line.startsWith(`${machine} `)),
    );
  });
}
