/**
 * Reports what a client still holds when it returns. Its connection is closed then, which would hide a leak.
 *
 * A client may return with a lock on purpose, as a leader or the owner of some shards does. That is only a warning.
 * But the run fails if the client has forgotten the lock, which takes all of this:
 * - The code at that line releases its locks at other times.
 * - The client has moved on: it has asked there for the same lock again, or has taken and released several others.
 * - No task that the client has left running releases the lock soon.
 */
import { QuorateError } from "@quorate/base";
import type { HeldLock } from "@quorate/lock";
import type { QuorateLite } from "@quorate/sdk";
import type { ClientMachine } from "../../world/virtual-world.ts";
import type { CallSite } from "../platform/call-site.ts";
import { mayBindKeyToSession } from "../story/call-hints.ts";
import { COUNTED_IF_USED, type Story } from "../story/story.ts";
import type { WatchedCall } from "../story/watched-calls.ts";

/** The owner of shards may hand back one or two that it has taken later. */
const LATER_RELEASES_MIN = 3;
const GRACE_MS = 10_000;

interface Grant {
  readonly client: ClientMachine;
  readonly names: readonly string[];
  readonly site: CallSite;
  /** The names as its call has given them. */
  readonly wanted: string;
  isAskedForAgain: boolean;
  /** How many locks the client has since taken and released at the same site. */
  laterReleases: number;
}

export class Leaks {
  readonly warnings: string[] = [];
  readonly #story: Story;
  /** Oldest first. */
  readonly #held = new Set<Grant>();
  /** The paths of the sites at which a lock has been released. */
  readonly #releasing = new Set<string>();
  /** The last line at which a client may have put an ephemeral key. */
  readonly #keyLines = new Map<ClientMachine, string>();

  constructor(story: Story) {
    this.#story = story;
  }

  noteCall(client: ClientMachine, call: WatchedCall): void {
    if (call.site.isIndirect) return;
    if (mayBindKeyToSession(call)) this.#keyLines.set(client, call.site.line);
    if (call.shape !== "lock.acquire") return;
    for (const grant of this.#listHeld(client, call.site)) grant.isAskedForAgain ||= grant.wanted === wantedBy(call);
  }

  noteGrant(client: ClientMachine, call: WatchedCall, held: HeldLock): void {
    if (call.site.isIndirect) return;
    const { site } = call;
    const earlier = this.#listHeld(client, site);
    const grant = { client, names: held.names, site, wanted: wantedBy(call), isAskedForAgain: false, laterReleases: 0 };
    this.#held.add(grant);
    held.onState((state) => {
      if (state === "released" || state === "lost") this.#held.delete(grant);
      if (state !== "released") return;
      this.#releasing.add(site.path);
      for (const other of earlier) other.laterReleases += 1;
    });
  }

  /** Describes a lock that a client has forgotten, once that client has returned. Returns null if there is none. */
  async findLeak(client: ClientMachine): Promise<string | null> {
    const forgotten = [...this.#held].filter((grant) => grant.client === client && this.#isForgotten(grant));
    if (forgotten.length === 0) return null;
    await new Promise<void>((resolve) => client.process.clock.after(GRACE_MS, resolve));
    const leaked = forgotten.find((grant) => this.#held.has(grant));
    if (leaked === undefined) return null;
    const advice =
      "Release it on every path, as `await using` does. To stop waiting for a lock, pass timeoutMs or signal";
    return `a client has leaked the lock ${showNames(leaked.names)} from ${leaked.site.line}: it went on to further calls there, and never released it. ${advice}`;
  }

  /** Must be called before the connections close. */
  async noteReturn(client: ClientMachine, connections: readonly QuorateLite[]): Promise<void> {
    for (const grant of [...this.#held].filter((each) => each.client === client)) {
      this.#held.delete(grant);
      this.#report(client, "lock", grant.names, grant.site.line);
    }
    const line = this.#keyLines.get(client);
    if (line === undefined) return;
    const found = await Promise.all(connections.map((connection) => unlessFailed(findEphemeralKeys(connection))));
    const keys = found.flatMap((each) => each ?? []);
    if (keys.length > 0) this.#report(client, "ephemeral key", keys.slice(0, 3), line);
  }

  #listHeld(client: ClientMachine, { path }: CallSite): Grant[] {
    return [...this.#held].filter((grant) => grant.client === client && grant.site.path === path);
  }

  #isForgotten({ site, isAskedForAgain, laterReleases }: Grant): boolean {
    return this.#releasing.has(site.path) && (isAskedForAgain || laterReleases >= LATER_RELEASES_MIN);
  }

  #report(client: ClientMachine, kind: "lock" | "ephemeral key", names: readonly string[], line: string): void {
    this.#story.count(kind === "lock" ? COUNTED_IF_USED.locksKept : COUNTED_IF_USED.keysKept);
    this.#story.add("note", client.name!, `returns with the ${kind} ${showNames(names)}`, line);
    this.warnings.push(
      `a client has returned with the ${kind} from ${line}. Its connection is closed now, as if the process had exited.`,
    );
  }
}

function wantedBy({ values: [names] }: WatchedCall): string {
  return [names].flat().join("\n");
}

async function findEphemeralKeys({ client, kv }: QuorateLite): Promise<string[]> {
  const { id } = await client.session();
  const keys = [];
  for await (const { key, session } of kv.scan({ prefix: "" }, { keysOnly: true }))
    if (session === id && !key.startsWith("quorate/")) keys.push(key);
  return keys;
}

/** Faults may still strike, and the user may have closed the connection. */
async function unlessFailed<T>(call: Promise<T>): Promise<T | null> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return null;
  }
}

function showNames(names: readonly string[]): string {
  return names.map((name) => JSON.stringify(name)).join(", ");
}
