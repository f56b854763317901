/**
 * Reports what a client still holds when it returns. Its connection is closed then, which would hide a leak.
 *
 * A client may return with a lock on purpose, so that is only a warning.
 */
import { QuorateError } from "@quorate/base";
import type { HeldLock } from "@quorate/lock";
import type { QuorateLite } from "@quorate/sdk";
import type { ClientMachine } from "../../world/virtual-world.ts";
import { mayBindKeyToSession } from "../story/call-hints.ts";
import { COUNTED_IF_USED, type Story } from "../story/story.ts";
import type { WatchedCall } from "../story/watched-calls.ts";

interface Grant {
  readonly client: ClientMachine;
  readonly names: readonly string[];
  readonly line: string;
}

export class Leaks {
  readonly warnings: string[] = [];
  readonly #story: Story;
  readonly #held = new Set<Grant>();
  /** The last line at which a client may have put an ephemeral key. */
  readonly #keyLines = new Map<ClientMachine, string>();

  constructor(story: Story) {
    this.#story = story;
  }

  noteCall(client: ClientMachine, call: WatchedCall): void {
    if (call.site.isIndirect) return;
    if (mayBindKeyToSession(call)) this.#keyLines.set(client, call.site.line);
  }

  noteGrant(client: ClientMachine, call: WatchedCall, held: HeldLock): void {
    if (call.site.isIndirect) return;
    const grant = { client, names: held.names, line: call.site.line };
    this.#held.add(grant);
    held.onState((state) => {
      if (state === "released" || state === "lost") this.#held.delete(grant);
    });
  }

  /** Must be called before the connections close. */
  async noteReturn(client: ClientMachine, connections: readonly QuorateLite[]): Promise<void> {
    for (const grant of [...this.#held].filter((each) => each.client === client)) {
      this.#held.delete(grant);
      this.#report(client, "lock", grant.names, grant.line);
    }
    const line = this.#keyLines.get(client);
    if (line === undefined) return;
    const found = await Promise.all(connections.map((connection) => unlessFailed(findEphemeralKeys(connection))));
    const keys = found.flatMap((each) => each ?? []);
    if (keys.length > 0) this.#report(client, "ephemeral key", keys.slice(0, 3), line);
  }

  #report(client: ClientMachine, kind: "lock" | "ephemeral key", names: readonly string[], line: string): void {
    this.#story.count(kind === "lock" ? COUNTED_IF_USED.locksKept : COUNTED_IF_USED.keysKept);
    this.#story.add("note", client.name!, `returns with the ${kind} ${showNames(names)}`, line);
    this.warnings.push(
      `a client has returned with the ${kind} from ${line}. That is a leak, unless the process exits there.`,
    );
  }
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
