import type { Command } from "commander";

import { showDuration } from "@quorate/base";
import { type ListedSession, SESSION_LIST_MAX, SESSION_MACHINE, sessionListQuery } from "@quorate/machine";

import type { Quorate } from "@quorate/sdk";
import { listLocks } from "./lock/lock-list.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../shared/options.ts";
import { print, printJson, printTable } from "../shared/output.ts";

interface Listing {
  readonly logTimeMs: number;
  readonly sessions: readonly ListedSession[];
  /**
   * Owner of each session, by session id. The cluster stores the name of a client only with the
   * locks that the client holds or waits for. So sessions without a lock are missing here.
   */
  readonly owners: ReadonlyMap<number, Owner>;
}

/** A client, and the locks that it holds or waits for. */
interface Owner {
  readonly client: string;
  readonly locks: readonly string[];
}

/** Adds the command `quorate session list`. */
export function addSession(program: Command, withCommon: (command: Command) => Command): void {
  withCommon(program.command("session").command("list"))
    .description("show open sessions with age, last renewal and locks")
    .action(async (options: CommonOptions) => {
      const { timeoutMs } = timeoutOf(options);
      const listing = await withCluster(options, (quorate) => list(quorate, timeoutMs));
      const { logTimeMs, sessions, owners } = listing;
      if (options.json) {
        printJson({ logTimeMs, sessions: sessions.map((session) => ({ ...session, ...owners.get(session.id) })) });
      } else if (sessions.length === 0) print("no session is open");
      else printTable(["session", "client", "open for", "renewed", "ends in", "locks"], toRows(listing));
    });
}

async function list({ client, lock }: Quorate, timeoutMs: number): Promise<Listing> {
  const sessions: ListedSession[] = [];
  for (;;) {
    const query = sessionListQuery.encodeQuery(sessions.at(-1)?.id ?? 0);
    const { bytes, logTimeMs } = await client.read(SESSION_MACHINE, query, { timeoutMs });
    const page = sessionListQuery.decodeAnswer(bytes);
    sessions.push(...page);
    if (page.length < SESSION_LIST_MAX) {
      const owners = new Map<number, Owner>();
      for await (const { name, occupants, waiters } of listLocks(lock, { timeoutMs })) {
        for (const { session, value } of [...occupants, ...waiters]) {
          const knownLocks = owners.get(session)?.locks ?? [];
          owners.set(session, { client: new TextDecoder().decode(value), locks: [...knownLocks, name] });
        }
      }
      return { logTimeMs, sessions, owners };
    }
  }
}

function toRows({ logTimeMs, sessions, owners }: Listing): string[][] {
  return sessions.map(({ id, ttlMs, openedMs, renewedMs }) => {
    const { client = "", locks = [] } = owners.get(id) ?? {};
    const [openMs, sinceRenewalMs] = [logTimeMs - openedMs, logTimeMs - renewedMs];
    const times = [showDuration(openMs), `${showDuration(sinceRenewalMs)} ago`, showDuration(ttlMs - sinceRenewalMs)];
    return [String(id), client.replace(/\p{Cc}/gu, " ") || "-", ...times, locks.join(" ") || "-"];
  });
}
