import type { Clock } from "@quorate/base";
import { limitWait } from "@quorate/client";
import { MESSAGE_FORMAT, replyCodec, requestCodec } from "./messages.ts";

const PROBE_INTERVAL_MS = 30_000;
const PROBE_TIMEOUT_MS = 2_000;

type Deliver = (url: string, request: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>;

/** The workers of one kind of actor that a caller fails to reach. They must not be handed its actors (actor rule 7). */
export class Reachability {
  readonly #clock: Clock;
  /** By URL: when the last attempt failed, or the last probe began. */
  readonly #triedAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  noteReply(url: string): void {
    this.#triedAtMs.delete(url);
  }

  noteFailure(url: string): void {
    this.#triedAtMs.set(url, this.#clock.nowMs());
  }

  reachable(urls: readonly string[]): readonly string[] {
    return urls.filter((url) => !this.#triedAtMs.has(url));
  }

  /** Finds out in the background which workers are back. A call that tried them itself could wait for its whole time. */
  probeIfDue(urls: readonly string[], send: Deliver): void {
    for (const [url, triedAtMs] of this.#triedAtMs) {
      if (!urls.includes(url)) this.#triedAtMs.delete(url);
      else if (this.#clock.nowMs() - triedAtMs >= PROBE_INTERVAL_MS) void this.#probe(url, send);
    }
  }

  async #probe(url: string, send: Deliver): Promise<void> {
    this.#triedAtMs.set(url, this.#clock.nowMs());
    const attempt = new AbortController();
    try {
      const sending = Promise.resolve(send(url, probeRequest(), attempt.signal));
      const reply = await limitWait(this.#clock, PROBE_TIMEOUT_MS, undefined, sending, () => {
        attempt.abort();
        return new Error("no reply");
      });
      replyCodec.decode(reply);
      this.noteReply(url);
    } catch {
      this.noteFailure(url);
    }
  }
}

/** No actor can have this name, so each worker refuses the request, and runs nothing. */
function probeRequest(): Uint8Array {
  return requestCodec.encode({
    format: MESSAGE_FORMAT,
    actor: "/probe",
    key: "probe",
    call: { caller: "probe", number: 1, releasedTo: 0, stampMs: 1 },
    isRepeat: false,
    waitMs: PROBE_TIMEOUT_MS,
    message: Uint8Array.of(0),
    prefers: "",
  });
}
