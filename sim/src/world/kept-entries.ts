/**
 * A node frees the bytes of large entries, and the checks keep all entries. So in a run that counts small entries as large,
 * the checks get copies. In other runs, nodes free no entries, which saves the copies.
 */
import { LARGE_BYTES_MIN } from "@quorate/base";
import type { PeerMessage } from "@quorate/log";
import type { Entry, Output } from "@quorate/paxos";

/** An entry is freed only if it leaves the cache after it was applied. This holds a few entries. */
export const FREEING_CACHE_BYTES = 4_096;

const NORMAL_BYTES_MIN = LARGE_BYTES_MIN.value;
const copies = new WeakMap<Entry, Entry>();

export function freesEntries(): boolean {
  return LARGE_BYTES_MIN.value < NORMAL_BYTES_MIN;
}

/** Throws `TypeError` if the bytes of `entry` were freed, which shows a node that still uses them. */
export function keptEntry(entry: Entry): Entry {
  if (!freesEntries()) return entry;
  const bytes = new Uint8Array(entry.bytes);
  return copies.getOrInsert(entry, { ...entry, bytes });
}

export function keptMessage<Message extends PeerMessage>(message: Message): Message {
  if (!freesEntries()) return message;
  if (message.kind === "promise") return { ...message, votes: message.votes.map(keptEntry) };
  if (message.kind !== "accept" && message.kind !== "learn") return message;
  return { ...message, entries: message.entries.map(keptEntry) };
}

export function keptOutput(output: Output): Output {
  if (!freesEntries()) return output;
  return {
    ...output,
    records: output.records.map((each) =>
      each.kind === "accepted" ? { ...each, entry: keptEntry(each.entry) } : each,
    ),
    sends: output.sends.map((send) => ({ ...send, message: keptMessage(send.message) })),
    chosen: output.chosen.map(keptEntry),
  };
}
