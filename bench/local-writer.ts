import type { RequestId } from "@quorate/base";
import { kvMachine, operation } from "@quorate/kv";
import type { Done, Replica } from "@quorate/log";
import { type Reply, SESSION_MACHINE, sessionCommands } from "@quorate/machine";

const SESSION_TTL_MS = 3_600_000;
const RETRY_MS = 20;
const { command } = kvMachine().codecs;

/**
 * Writes keys through a replica in this process. Without sockets and clients, only the log and the
 * state machine are measured.
 */
export class LocalWriter {
  readonly #replica: Replica;
  readonly #unreleasedMax: number;
  readonly #session: number;
  #number = 0;
  #releasedTo = 0;
  /**
   * Numbers of the finished puts above `#releasedTo`. All puts up to `#releasedTo` have finished.
   */
  readonly #finished = new Set<number>();

  private constructor(replica: Replica, depth: number, session: number) {
    this.#replica = replica;
    this.#unreleasedMax = depth;
    this.#session = session;
  }

  /**
   * @param depth - maximum number of puts whose results are not released yet. Must be below 1,000,
   *   because the log refuses further puts of such a session for good.
   */
  static async open(replica: Replica, depth: number): Promise<LocalWriter> {
    const number = 1 + Math.floor(Math.random() * 2 ** 47);
    const command = sessionCommands.encodeOpen({ ttlMs: SESSION_TTL_MS });
    const sessionId = await new Promise<number>((resolve, reject) =>
      submit(replica, { session: 0, number }, 0, SESSION_MACHINE, command, (error, reply) =>
        error === null ? resolve(reply.revision) : reject(error),
      ),
    );
    return new LocalWriter(replica, depth, sessionId);
  }

  /**
   * Writes until `count` puts are submitted or `ended` returns true. Resolves with the number of
   * acknowledged puts once none is in flight.
   */
  write(
    count: number,
    keyOf: (put: number) => string,
    value: Uint8Array,
    ended: () => boolean = () => false,
  ): Promise<number> {
    let begun = 0;
    let finished = 0;
    return new Promise((resolve, reject) => {
      const feed = (): void => {
        // One put may wait for a new leader while all later ones finish. Their results are released only
        // after its own, so they count too.
        while (begun < count && this.#number - this.#releasedTo < this.#unreleasedMax && !ended()) {
          const put = command.encode(operation.put(keyOf(begun), value).command);
          this.#submit(put, (error) => {
            if (error !== null) return reject(error);
            finished += 1;
            feed();
          });
          begun += 1;
        }
        if (finished === begun) resolve(finished);
      };
      feed();
    });
  }

  #submit(put: Uint8Array, done: (error: Error | null) => void): void {
    const number = (this.#number += 1);
    submit(this.#replica, { session: this.#session, number }, this.#releasedTo, "kv", put, (error) => {
      this.#finished.add(number);
      while (this.#finished.delete(this.#releasedTo + 1)) this.#releasedTo += 1;
      done(error);
    });
  }
}

/**
 * Submits a request. If there is no leader or the replica is overloaded, submits the request again
 * under the same number, as a client would. On a busy machine, the leader may lose its leadership
 * for a moment.
 */
function submit(
  replica: Replica,
  request: RequestId,
  releasedTo: number,
  machine: string,
  command: Uint8Array,
  done: Done<Reply>,
): void {
  replica.submit(request, releasedTo, machine, command, (error, reply) => {
    if (error?.code !== "NO_LEADER" && error?.code !== "OVERLOADED") return done(error, reply);
    setTimeout(() => submit(replica, request, releasedTo, machine, command, done), RETRY_MS);
  });
}
