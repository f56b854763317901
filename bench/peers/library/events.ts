/** What happens to the members while they are under load. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { connect } from "quorate";
import { WAIT_MS_MAX } from "../../child.ts";
import { secondsSince } from "../../seconds-since.ts";
import type { Figures } from "../turn-report.ts";
import { type Member, until } from "./member.ts";
import type { Load } from "./run.ts";

const DOWN_MS = 1_000;
const READ_SECONDS = 3;

/** Fails unless each member completes a snapshot that contains commands of the measurement. */
export async function takeSnapshots(members: readonly Member[]): Promise<Figures> {
  const { applied } = await members[0]!.ask("status");
  const startedMs = performance.now();
  await Promise.all(
    members.map(async (member) => {
      await until("a member applies the load", async () => (await member.ask("status")).applied > applied);
      await member.ask("snapshot");
      await until("a member reports its new snapshot", async () => (await member.ask("status")).snapshot > applied);
    }),
  );
  return { snapshotSeconds: secondsSince(startedMs) };
}

/** Restarts the first follower and wipes the second, while another client holds a lock. */
export async function recoverFollowers(members: readonly Member[], load: Load): Promise<Figures> {
  const [leader, restarted, wiped] = members as [Member, Member, Member];
  const bystander = connect([...leader.settings.addresses]);
  try {
    const held = await bystander.lock.acquire("bystander");
    // Otherwise, the followers might only replay the log.
    const ofSnapshots = await takeSnapshots(members);
    const restartSeconds = await recover(restarted, leader, load, { isWiped: false });
    const wipeSeconds = await recover(wiped, leader, load, { isWiped: true });
    return { ...ofSnapshots, restartSeconds, wipeSeconds, locksLost: Number(held.signal.aborted) };
  } finally {
    await bystander.close();
  }
}

/** Kills a member, and returns the seconds from its new start until it has caught up. */
async function recover(member: Member, leader: Member, load: Load, { isWiped }: { isWiped: boolean }): Promise<number> {
  const { id, data, addresses, checkout } = member.settings;
  await member.crash();
  if (isWiped) rmSync(data, { recursive: true });
  await sleep(DOWN_MS);

  const startedMs = performance.now();
  member.start({ join: isWiped });
  await member.ask("status");
  if (isWiped) {
    const args = ["member", "replace", String(id), `--endpoints=${addresses.join()}`, `--timeout=${WAIT_MS_MAX}ms`];
    await promisify(execFile)(process.execPath, [join(checkout!, "bin/quorate.js"), ...args]);
  }
  let target = Infinity;
  await until(`member ${id} is at most one poll behind`, async () => {
    if ((await member.ask("status")).applied >= target) return true;
    target = (await leader.ask("status")).applied;
    return false;
  });
  const seconds = secondsSince(startedMs);
  assert.equal(await member.ask("size"), load.entries, `member ${id} lacks entries`);
  return seconds;
}

/** A follower reads random entries of its own replica, while it applies the commands of the callers. */
export function readLocally(members: readonly Member[], { entries }: Load): Promise<Figures> {
  return members[1]!.ask("read", { entries, seconds: READ_SECONDS });
}
