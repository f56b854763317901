import { decodeQueryWatch } from "@quorate/machine";
import type { ServedReplica, ServedWatcher } from "@quorate/net";
import type { GroupDate } from "./group-date.ts";

/** The watches of one group that follow a query which may read the date. Its answer can change without a command. */
export class DatedWatches {
  readonly #date: GroupDate;
  readonly #served: Pick<ServedReplica, "read" | "watch">;
  readonly #wakes = new Map<ServedWatcher, () => void>();

  /** @param served - its linearizable reads must wait for the present date. */
  constructor(date: GroupDate, served: Pick<ServedReplica, "read" | "watch">) {
    this.#date = date;
    this.#served = served;
  }

  readonly watch: ServedReplica["watch"] = (minRevision, machine, request, wake, done) => {
    if (decodeQueryWatch(request) === null) return this.#served.watch(minRevision, machine, request, wake, done);
    // The date of an idle log may be days old. A read brings the present one to this replica. It is empty, so the
    // machine refuses it, and runs no query that has not been checked.
    this.#served.read("linearizable", minRevision, machine, new Uint8Array(0), (refusal) => {
      if (refusal !== null && refusal.code !== "BAD_COMMAND") return done(refusal, undefined as never);
      this.#served.watch(minRevision, machine, request, wake, (error, watcher) =>
        done(error, error === null ? this.#add(watcher, wake) : watcher),
      );
    });
  };

  /** Advances the date of the log, and lets the queries run again. */
  tick(): void {
    if (this.#wakes.size === 0) return;
    const wakeAll = (): void => this.#wakes.forEach((wake) => wake());
    // Without a leader the answers stay as they are, like those of any watch. The next tick tries again.
    if (this.#date.holdsQueries) this.#date.beforeQuery(wakeAll);
    else wakeAll();
  }

  #add(watcher: ServedWatcher, wake: () => void): ServedWatcher {
    this.#wakes.set(watcher, wake);
    return {
      pull: (bytesMax) => watcher.pull(bytesMax),
      close: () => {
        this.#wakes.delete(watcher);
        watcher.close();
      },
    };
  }
}
