import { QuorateError } from "@quorate/base";
import { promiseOf } from "@quorate/cluster";
import type { Replica } from "@quorate/log";
import { type Reply, SESSION_MACHINE, sessionCommands } from "@quorate/machine";

/** A session whose commands go straight to the leader, for what today's client never sends. */
export class RawSession {
  id = 0;
  /** Whether the log may drop the results of earlier commands. */
  releases = true;
  readonly #findLeader: () => Promise<Replica>;
  #number = 0;

  constructor(findLeader: () => Promise<Replica>) {
    this.#findLeader = findLeader;
  }

  async open(nonce: number, ttlMs: number): Promise<this> {
    this.id = (await this.#submit(nonce, 0, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs }))).revision;
    return this;
  }

  call(machine: string, command: Uint8Array): Promise<Reply> {
    this.#number += 1;
    return this.#submit(this.#number, this.releases ? this.#number - 1 : 0, machine, command);
  }

  /** Sends `command` under the number of the last call. */
  repeat(machine: string, command: Uint8Array): Promise<Reply> {
    return this.#submit(this.#number, 0, machine, command);
  }

  async #submit(number: number, releasedTo: number, machine: string, command: Uint8Array): Promise<Reply> {
    for (;;) {
      const leader = await this.#findLeader();
      try {
        return await promiseOf((done) =>
          leader.submit({ session: this.id, number }, releasedTo, machine, command, done),
        );
      } catch (error) {
        if (!(error instanceof QuorateError) || error.code !== "NO_LEADER") throw error;
      }
    }
  }
}
