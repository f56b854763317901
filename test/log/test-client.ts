import { decodeCbor, encodeCbor, QuorateError } from "@quorate/base";
import { type Reply, SESSION_MACHINE, sessionCommands, sessionResults } from "@quorate/machine";
import type { MemoryCluster, WordCommand } from "./memory-cluster.ts";

/** The result of one request, as its client sees it. */
export interface Outcome {
  readonly number: number;
  readonly word: string;
  /** Null until the result is known. */
  reply: Reply | null;
  error: QuorateError | null;
  /** Number of times the request was sent. */
  sent: number;
}

/**
 * A client with one session. It resends a request under the same number until it gets a final
 * result.
 */
export class TestClient {
  readonly #cluster: MemoryCluster;
  readonly #ttlMs: number;
  #next = 1;
  session = 0;
  readonly outcomes: Outcome[] = [];

  constructor(cluster: MemoryCluster, ttlMs: number) {
    this.#cluster = cluster;
    this.#ttlMs = ttlMs;
  }

  /** Opens the session, and waits until it is open. */
  open(): this {
    const outcome = this.#outcome(++this.#cluster.openings, "");
    const command = sessionCommands.encodeOpen({ ttlMs: this.#ttlMs });
    this.#send(0, outcome, SESSION_MACHINE, command);
    this.#cluster.time.until("the session opens", () => outcome.reply !== null);
    this.session = sessionResults.decodeOpened(outcome.reply!.bytes).session;
    return this;
  }

  /** Starts to append a word. The returned outcome is filled in when the result arrives. */
  append(word: string, kind: WordCommand[0] = "append"): Outcome {
    return this.#request(word, "words", encodeCbor([kind, word]));
  }

  /** Appends a word, waits, and returns the number of words. */
  appended(word: string, kind: WordCommand[0] = "append"): number {
    return decodeCbor(this.#replyTo(this.append(word, kind)).bytes) as number;
  }

  /** Renews the session, and waits. */
  renew(): void {
    this.#replyTo(this.#request("", SESSION_MACHINE, sessionCommands.encodeRenew()));
  }

  #request(word: string, machine: string, command: Uint8Array): Outcome {
    const outcome = this.#outcome(this.#next++, word);
    this.outcomes.push(outcome);
    this.#send(this.session, outcome, machine, command);
    return outcome;
  }

  #replyTo(outcome: Outcome): Reply {
    const { number, word } = outcome;
    this.#cluster.time.until(
      `request ${number} "${word}" is settled`,
      () => outcome.reply !== null || outcome.error !== null,
    );
    if (outcome.error !== null) throw outcome.error;
    return outcome.reply!;
  }

  /**
   * Sends a duplicate of an earlier request to one node. Replies are later added to the returned
   * array.
   */
  copy(outcome: Outcome, node: number): (Reply | QuorateError)[] {
    const told: (Reply | QuorateError)[] = [];
    this.#submit(node, this.session, outcome.number, "words", encodeCbor(["append", outcome.word]), (answer) => {
      told.push(answer);
    });
    return told;
  }

  #outcome(number: number, word: string): Outcome {
    return { number, word, reply: null, error: null, sent: 0 };
  }

  #submit(
    node: number,
    session: number,
    number: number,
    machine: string,
    command: Uint8Array,
    told: (answer: Reply | QuorateError) => void,
  ): boolean {
    const { replica } = this.#cluster.node(node);
    replica?.submit({ session, number }, 0, machine, command, (error, reply) => told(error ?? reply));
    return replica !== null;
  }

  /** Sends a request to the leader. Retries until the result is final. */
  #send(session: number, outcome: Outcome, machine: string, command: Uint8Array): void {
    if (outcome.reply !== null || outcome.error !== null) return;
    const again = (): void => this.#cluster.time.after(20, () => this.#send(session, outcome, machine, command));
    const leader = this.#cluster.leader();
    if (leader === 0) return again();
    const { life } = this.#cluster.node(leader);
    let answered = false;
    outcome.sent += 1;
    const sent = this.#submit(leader, session, outcome.number, machine, command, (answer) => {
      answered = true;
      if (!(answer instanceof QuorateError)) outcome.reply ??= answer;
      else if (answer.code === "NO_LEADER" || answer.code === "OVERLOADED" || answer.code === "LOG_FAILED") again();
      else outcome.error ??= answer;
    });
    if (!sent) return again();
    // The node's process may die, and then it never replies. Send the request again if so.
    const look = (): void => {
      if (answered) return;
      if (this.#cluster.node(leader).life === life) this.#cluster.time.after(50, look);
      else this.#send(session, outcome, machine, command);
    };
    this.#cluster.time.after(50, look);
  }
}
