/** Runs a load on three new members. The callers run in the leader's process, unless they are remote. */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "quorate";
import type { Step } from "../systems.ts";
import type { Figures } from "../turn-report.ts";
import type { RunningSide } from "../turns.ts";
import { Member, type MemberSettings, type Status, until } from "./member.ts";

const ENTRIES_PER_FILL = 1_000;
/** The event of a load happens in the first turn that ends after this share of the measurement. */
const EVENT_PROGRESS = 0.25;

export interface Program extends Pick<MemberSettings, "checkout"> {
  /** The program of a member, and its first arguments. */
  readonly command: readonly string[];
}

export interface Load {
  readonly machine: MemberSettings["machine"];
  readonly entries: number;
  readonly commandBytes?: number | undefined;
  /** Whether the callers have a process of their own. */
  readonly isRemote?: boolean;
  /** Happens once, and its turn lasts until it has ended. The first member is the leader. */
  readonly event?: (members: readonly Member[], load: Load) => Promise<Figures>;
}

export async function startLibraryRun(
  { command, checkout }: Program,
  load: Load,
  parent: string,
): Promise<RunningSide> {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(parent, "library-"));
  stack.defer(() => rmSync(folder, { recursive: true }));
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const { machine, commandBytes, entries } = load;
  const startMember = (id: number | null): Member => {
    const settings = { id, data: join(folder, String(id)), addresses, machine, commandBytes, checkout };
    return stack.adopt(new Member(command, settings), (member) => member.kill());
  };
  const members = [1, 2, 3].map(startMember);
  const [leader] = await putLeaderFirst(members);
  const client = load.isRemote === true ? startMember(null) : null;
  for (let from = 0; from < entries; from += ENTRIES_PER_FILL)
    await (client ?? leader!).ask("fill", { from, to: Math.min(from + ENTRIES_PER_FILL, entries) });
  const firstTerm = await readTerm(members);
  return new LibraryRun(load, members, client, firstTerm, stack.move());
}

class LibraryRun implements RunningSide {
  readonly servers: readonly Member[];
  readonly client: Member | null;
  readonly #load: Load;
  readonly #firstTerm: number;
  readonly #started: AsyncDisposableStack;
  /** Where the callers ran last. It has their latencies. */
  #host: Member;
  #failed = 0;
  #ofEvent: Figures | undefined;

  constructor(load: Load, servers: Member[], client: Member | null, firstTerm: number, started: AsyncDisposableStack) {
    this.servers = servers;
    this.client = client;
    this.#load = load;
    this.#firstTerm = firstTerm;
    this.#started = started;
    this.#host = client ?? servers[0]!;
  }

  async takeTurn({ callers, seconds }: Step, progress: number | null): ReturnType<RunningSide["takeTurn"]> {
    const members = await putLeaderFirst(this.servers);
    this.#host = this.client ?? members[0]!;
    await this.#host.ask("start", { callers, entries: this.#load.entries });
    const turnEnded = sleep(1_000 * seconds);
    if (progress !== null && progress >= EVENT_PROGRESS)
      this.#ofEvent ??= await this.#load.event?.(members, this.#load);
    await turnEnded;
    const stopped = await this.#host.ask("stop");
    this.#failed += stopped.failed;
    return stopped;
  }

  async takeFigures(): Promise<Figures> {
    const elections = (await readTerm(this.servers)) - this.#firstTerm;
    return { ...(await this.#host.ask("latencies")), failed: this.#failed, elections, ...this.#ofEvent };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#started.disposeAsync();
  }
}

function readStatuses(members: readonly Member[]): Promise<Status[]> {
  return Promise.all(members.map((member) => member.ask("status")));
}

async function readTerm(members: readonly Member[]): Promise<number> {
  return Math.max(...(await readStatuses(members)).map(({ term }) => term));
}

async function putLeaderFirst(members: readonly Member[]): Promise<Member[]> {
  let index = -1;
  await until("a member leads", async () => {
    index = (await readStatuses(members)).findIndex(({ isLeader }) => isLeader);
    return index >= 0;
  });
  return [...members.slice(index), ...members.slice(0, index)];
}
