import type { KeyState } from "../../machine/key-state.ts";
import { LOG_KEYSPACES } from "./entry-format.ts";

/** Where the name of the keyspace begins in a routing key. */
const KEYSPACE_OFFSET = "hhhh/".length;
const LOGS_MAX = 1_000;

/** Counts the entries that the replicas of one node append and trim, for its metrics. No result depends on it. */
export class EntryCounts {
  /** By the name of the log. Those beyond `LOGS_MAX` share the empty name. */
  readonly byLog: Map<string, { appended: number; trimmed: number }> = new Map();

  /** @param key - a routing key of the log, or their prefix. */
  add(key: string, what: "appended" | "trimmed", count: number): void {
    const log = key.slice(KEYSPACE_OFFSET + LOG_KEYSPACES.length, key.indexOf("/", KEYSPACE_OFFSET));
    const name = this.byLog.size < LOGS_MAX || this.byLog.has(log) ? log : "";
    if (!this.byLog.has(name)) this.byLog.set(name, { appended: 0, trimmed: 0 });
    this.byLog.get(name)![what] += count;
  }

  /** Ignores a key that is not an entry. */
  addChange({ key, version }: KeyState): void {
    if (key.startsWith(LOG_KEYSPACES, KEYSPACE_OFFSET) && key.startsWith("//entry/", key.indexOf("/", KEYSPACE_OFFSET)))
      this.add(key, version === 0 ? "trimmed" : "appended", 1);
  }
}
