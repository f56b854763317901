/**
 * The record of the last run of `quorate lock raise-tokens`. It tells running clients that an operator means this cluster to
 * succeed theirs: the revisions of a cluster that is merely busy look the same.
 */
import { LAST_RAISE_TOPIC, lastRaiseCodec } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import type { AnswerTopic } from "./node-requests.ts";
import type { OwnClient } from "./own-client.ts";

/** Its value is the time of the run. */
const LAST_RAISE_KEY = "quorate/tokens-raised";
const READ_LIMIT = { timeoutMs: 2_000 };

export async function recordRaise({ kv }: Quorate, wallMs: number, options: CallOptions): Promise<void> {
  await kv.put(LAST_RAISE_KEY, new Date(wallMs).toISOString(), options);
}

/** The node reads the key, because the client's token may not allow that. */
export function lastRaiseTopics(client: OwnClient): Readonly<Record<string, AnswerTopic>> {
  return {
    [LAST_RAISE_TOPIC]: async () => {
      const entry = await client.use(({ kv }) => kv.get(LAST_RAISE_KEY, READ_LIMIT));
      // Any client with the right may have written something else there.
      const wallMs = entry === null ? NaN : Date.parse(new TextDecoder().decode(entry.value));
      return lastRaiseCodec.encode(wallMs > 0 ? [entry!.modRevision, wallMs] : [0, 0]);
    },
  };
}
