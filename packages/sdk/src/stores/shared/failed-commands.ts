/** Reports the commands that have failed without a caller, such as those that a transaction has appended. */
import type { StoredEntry } from "../../logs/entries.ts";
import { KEY } from "./key-names.ts";
import { findRefusal } from "./roster.ts";
import type { StoreKeys } from "./store-keys.ts";

export interface FailedCommand {
  readonly index: number;
  readonly message: string;
}

const KEPT_COUNT = 10;
const MESSAGE_LENGTH_MAX = 500;

/** Returns the latest ones, in the order of the log. */
export async function readFailedCommands(keys: StoreKeys): Promise<FailedCommand[]> {
  return (await keys.read<FailedCommand[]>(KEY.failedCommands)) ?? [];
}

export class FailedCommands {
  readonly #keys: StoreKeys;
  readonly #warn: (what: string) => void;
  #unpublished: readonly FailedCommand[] = [];
  /** One warning for each report, so that a replay of many failures does not flood the output. */
  #hasWarned = false;

  constructor(keys: StoreKeys, warn: (what: string) => void) {
    this.#keys = keys;
    this.#warn = warn;
  }

  /** @param error - undefined if the command has succeeded. */
  note({ index, tag }: StoredEntry, error: string | undefined): void {
    // A call has a tag, and its caller gets the error.
    if (error === undefined || tag !== "") return;
    const message = error.slice(0, MESSAGE_LENGTH_MAX);
    this.#unpublished = keepLatest([...this.#unpublished, { index, message }]);
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#warn(
      `has applied entry ${index}, whose command has failed and changed nothing: ${message}. ` +
        `Append a corrected one. For further failures, see: ${this.#keys.command("status")}`,
    );
  }

  /** After a refusal, such as a full disk, the failures stay for the next time. */
  async publish(keys: StoreKeys): Promise<void> {
    const own = this.#unpublished;
    if (own.length === 0) return;
    this.#hasWarned = false;
    if ((await findRefusal(merge(keys, own))) === null)
      this.#unpublished = this.#unpublished.filter((failed) => !own.includes(failed));
  }
}

/** Every replica finds the same failures, but at its own pace. */
async function merge(keys: StoreKeys, own: readonly FailedCommand[]): Promise<void> {
  for (;;) {
    const stored = await keys.readText(KEY.failedCommands);
    const merged = JSON.stringify(keepLatest([...own, ...(JSON.parse(stored ?? "[]") as FailedCommand[])]));
    if (merged === stored || (await keys.swap(KEY.failedCommands, stored, merged))) return;
  }
}

function keepLatest(failures: readonly FailedCommand[]): FailedCommand[] {
  const byIndex = new Map(failures.map((failed) => [failed.index, failed]));
  return [...byIndex.values()].sort((one, other) => one.index - other.index).slice(-KEPT_COUNT);
}
