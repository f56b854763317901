import { encodeCbor, QuorateError } from "@quorate/base";
import type { Replica } from "@quorate/log";
import { fromReducer, type Reply, SESSION_MACHINE, sessionCommands, sessionResults } from "@quorate/machine";
import type { MemoryCluster } from "../memory-cluster.ts";

/** A machine whose state stays small, however much is written. */
export const count = fromReducer({
  name: "count",
  version: 1,
  initial: 0,
  apply: (state: number, command: string) => [state + command.length, state + 1],
});

/** A leader answers `OVERLOADED` while its checkpoints regain disk space. */
const RETRIED_CODES = new Set(["NO_LEADER", "OVERLOADED", "DISK_FULL"]);

/** Sends requests to the current leader of one group, and retries until they succeed. */
export class GroupClient {
  readonly #cluster: MemoryCluster;
  readonly #replicas: () => readonly Replica[];
  #session = 0;
  #number = 0;

  constructor(cluster: MemoryCluster, replicas: () => readonly Replica[]) {
    this.#cluster = cluster;
    this.#replicas = replicas;
    const opened = this.#call(0, 7, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs: 86_400_000 }));
    this.#session = sessionResults.decodeOpened(opened.bytes).session;
  }

  write(bytes: number): void {
    this.send("count", encodeCbor("x".repeat(bytes)));
  }

  send(machine: string, command: Uint8Array): Reply {
    return this.#call(this.#session, ++this.#number, machine, command);
  }

  #call(session: number, number: number, machine: string, command: Uint8Array): Reply {
    for (const endMs = this.#cluster.time.nowMs + 60_000; this.#cluster.time.nowMs < endMs;) {
      const answers: (Reply | QuorateError)[] = [];
      const leader = this.#replicas().find((replica) => replica.state().openBallot !== 0);
      leader?.submit({ session, number }, number - 1, machine, command, (error, reply) => answers.push(error ?? reply));
      if (leader === undefined) this.#cluster.time.run(10);
      else this.#cluster.time.until("an answer", () => answers.length > 0);
      const [answer] = answers;
      if (answer !== undefined && !(answer instanceof QuorateError)) return answer;
      if (answer !== undefined && !RETRIED_CODES.has(answer.code)) throw answer;
      if (answer !== undefined) this.#cluster.time.run(20);
    }
    throw new Error("no leader has taken the request for a minute");
  }
}
