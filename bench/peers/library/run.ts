/** Runs one load on three new members. The callers run in the leader's process. */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "quorate";
import { cpuMicros } from "../../cpu-time.ts";
import { Member, type MemberSettings, type Status, until } from "./member.ts";

const ENTRIES_PER_FILL = 1_000;

export type Figures = Readonly<Record<string, number>>;

export interface Side extends Pick<MemberSettings, "checkout"> {
  /** The program of a member, and its first arguments. */
  readonly command: readonly string[];
}

export interface Load {
  readonly machine: MemberSettings["machine"];
  /** What the other checkout and raft run instead, because they lack a feature that `machine` needs. */
  readonly machineOfOthers?: MemberSettings["machine"];
  readonly entries: number;
  readonly callers: number;
  readonly warmUpSeconds: number;
  readonly seconds: number;
  /** Happens during the measurement, which lasts at least as long. The first member is the leader. */
  readonly event?: (members: readonly Member[], load: Load) => Promise<Figures>;
}

export async function runLoad(
  { command, checkout }: Side,
  load: Load,
  parent: string,
  profile: string | undefined,
): Promise<Figures> {
  const folder = mkdtempSync(join(parent, "library-"));
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const members = [1, 2, 3].map((id) => {
    const paths = { data: join(folder, String(id)), profile: profile && `${profile}-node${id}` };
    return new Member(command, { id, addresses, machine: load.machine, checkout, ...paths });
  });
  try {
    const [leader] = await putLeaderFirst(members);
    for (let from = 0; from < load.entries; from += ENTRIES_PER_FILL)
      await leader!.ask("fill", { from, to: Math.min(from + ENTRIES_PER_FILL, load.entries) });
    return await measure(await putLeaderFirst(members), load);
  } finally {
    await Promise.all(members.map((member) => member.kill()));
    rmSync(folder, { recursive: true });
  }
}

function readStatuses(members: readonly Member[]): Promise<Status[]> {
  return Promise.all(members.map((member) => member.ask("status")));
}

async function putLeaderFirst(members: readonly Member[]): Promise<Member[]> {
  let index = -1;
  await until("a member leads", async () => {
    index = (await readStatuses(members)).findIndex(({ isLeader }) => isLeader);
    return index >= 0;
  });
  return [...members.slice(index), ...members.slice(0, index)];
}

async function measure(members: readonly Member[], load: Load): Promise<Figures> {
  const leader = members[0]!;
  const { callers, entries } = load;
  const readTerm = async (): Promise<number> => Math.max(...(await readStatuses(members)).map(({ term }) => term));
  const firstTerm = await readTerm();
  await leader.ask("start", { callers, entries });
  await sleep(load.warmUpSeconds * 1_000);
  const warmUp = await leader.ask("stop");
  await Promise.all(members.map((member) => member.endPhase("warm-up")));

  const [startedMs, startedMicros] = [performance.now(), cpuMicros(leader.pid)!];
  await leader.ask("start", { callers, entries });
  const [ofEvent] = await Promise.all([load.event?.(members, load), sleep(load.seconds * 1_000)]);
  const { calls, failed, p50Ms, slowestMs } = await leader.ask("stop");
  const figures = {
    opsPerSecond: ((calls - failed) * 1_000) / (performance.now() - startedMs),
    p50Ms,
    slowestMs,
    leaderCpuMicrosPerOp: (cpuMicros(leader.pid)! - startedMicros) / calls,
    failed: warmUp.failed + failed,
    elections: (await readTerm()) - firstTerm,
    leaderPeakMiB: leader.recordPeakMiB(),
    follower1PeakMiB: members[1]!.recordPeakMiB(),
    follower2PeakMiB: members[2]!.recordPeakMiB(),
    ...ofEvent,
  };
  await Promise.all(members.map((member) => member.endPhase(member === leader ? "leader" : "follower")));
  return figures;
}
