import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";

import { type Family, findFamily } from "../../../../packages/cli/src/coordinate/lock/guard/process-family.ts";
import { listFromProc, listFromPs } from "../../../../packages/cli/src/coordinate/lock/guard/process-table.ts";
import { createProgram } from "../../../../packages/cli/src/program.ts";
import { separateUserCommand } from "../../../../packages/cli/src/coordinate/lock/user-command.ts";
import { lacks } from "../../../deploy/files.ts";

const START: Family = { mark: "", spared: [5], members: { 10: null }, groups: [] };

/** Follows command 10 of runner 5 through tables whose rows are `pid parent group [start time]`. */
function membersAfter(...tables: string[]): number[] {
  let family = START;
  for (const table of tables) {
    const rows = `5 1 5, ${table}`.split(", ").map((row) => row.split(" "));
    family = findFamily(
      family,
      rows.map(([pid, parent, group, started = "early"]) => {
        return { pid: Number(pid), parent: Number(parent), group: Number(group), session: 0, started };
      }),
    );
  }
  return Object.keys(family.members).map(Number);
}

for (const [what, tables, expected] of [
  ["descendants, in any order", ["12 11 12, 11 10 10, 10 5 10, 20 1 20"], [10, 11, 12]],
  ["orphans in the group of a command that was never seen", ["11 1 10"], [11]],
  ["orphans in a group that a descendant has founded", ["10 5 5, 11 10 11", "12 1 11", "13 1 11"], [13]],
  ["a descendant that has become a daemon", ["10 5 5, 11 10 5", "11 1 11"], [11]],
  ["no other process of the runner's pipeline", ["10 5 5, 6 1 5"], [10]],
  ["no stranger that got the id of a member", ["10 5 10", "10 1 10 late, 11 10 10"], []],
  ["no group that got the id of one that has ended", ["10 5 10", "20 1 20", "11 1 10"], []],
] as const) {
  test(`the processes of a command include ${what}`, () => assert.deepEqual(membersAfter(...tables), expected));
}

for (const [list, skip] of [
  [listFromProc, process.platform !== "linux"],
  [listFromPs, lacks("ps", "-A")],
] as const) {
  test(`${list.name} shows parent, group and a constant start time`, { skip }, async () => {
    const child = spawn("cat", { detached: true });
    const find = () => list().find(({ pid }) => pid === child.pid);
    const [first, second] = [find(), find()];
    child.stdin.end();
    await once(child, "exit");
    assert.deepEqual([first?.parent, first?.group], [process.pid, child.pid]);
    assert.match(first!.started, /\d/);
    assert.deepEqual(second, first);
    assert.equal(find(), undefined);
  });
}

test("the user's command begins at its first word, with or without --", async () => {
  const program = await createProgram("all");
  for (const [line, expected] of Object.entries({
    "lock run a job -v --try": "lock run a -- job -v --try",
    "lock run a job -5 --exact": "lock run a -- job -5 --exact",
    "lock run --ttl 2s a --timeout=1s --try git log -p -- file":
      "lock run --ttl 2s a --timeout=1s --try -- git log -p -- file",
    "lock run a --try -- job --": "lock run a --try -- job --",
    "elect run run --once-per 1h": "elect run -- run --once-per 1h",
    "kv watch a/ --exact job --cursor 1": "kv watch a/ --exact -- job --cursor 1",
    "kv watch a/ --json": "kv watch a/ --json",
    "kv export -- file": undefined,
  }))
    assert.equal(separateUserCommand(program, line.split(" "))?.join(" "), expected);
});

test("a line without -- is refused if a word after the command may be meant for quorate", async () => {
  const program = await createProgram("all");
  for (const { line, word } of [
    { line: "lock run a job --once-per 24h --quiet", word: "--once-per" },
    { line: "lock run a --try job file --ttl=5s", word: "--ttl=5s" },
    { line: "lock run a job --try -- -v", word: "--try" },
    { line: "lock run a job -- -v", word: "--" },
    { line: "elect a job --endpoints other:7401", word: "--endpoints" },
    { line: "elect a job -h", word: "-h" },
    { line: "kv watch a job --exact", word: "--exact" },
  ]) {
    const message = new RegExp(`^error: "${word}" may be meant for quorate or for "job"`, "u");
    assert.throws(() => separateUserCommand(program, line.split(" ")), { message }, line);
  }
});
