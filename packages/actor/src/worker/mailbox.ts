import { type Code, QuorateError, reasonOf } from "@quorate/base";
import { type AnyActor, nameActor } from "../definition.ts";
import type { Owned } from "../machine/command.ts";
import type { CallReply, CallRequest } from "../messages.ts";
import { Activation } from "./activation.ts";
import type { WorkerParts } from "./context.ts";
import { mayTryAgain, Ownership } from "./ownership.ts";

const WAITING_MAX = 1_000;
const WAITING_BYTES_MAX = 16 << 20;

interface Waiting {
  readonly request: CallRequest;
  /** The caller does not wait any longer. */
  readonly endMs: number;
  readonly reply: (reply: CallReply) => void;
}

export function retryReply(code: Code, reason: string): CallReply {
  return { kind: "retry", code, reason, mayBeSaved: false };
}

/** The messages for one actor at one worker. It acquires the actor when needed, and serves them one by one. */
export class Mailbox {
  readonly #parts: WorkerParts;
  readonly #definition: AnyActor;
  readonly #key: string;
  readonly #onEmpty: () => void;
  readonly #waiting: Waiting[] = [];
  #waitingBytes = 0;
  #activation: Activation | null = null;
  #isRunning = false;
  #mustUnload = false;
  #usedAtMs = 0;

  /** @param onEmpty - called when it has neither messages nor the actor. It is not used again. */
  constructor(parts: WorkerParts, definition: AnyActor, key: string, onEmpty: () => void) {
    this.#parts = parts;
    this.#definition = definition;
    this.#key = key;
    this.#onEmpty = onEmpty;
  }

  add(request: CallRequest): Promise<CallReply> {
    if (this.#waiting.length >= WAITING_MAX || this.#waitingBytes >= WAITING_BYTES_MAX)
      return Promise.resolve(retryReply("OVERLOADED", `Too many messages wait for ${this.#name}.`));
    return new Promise((reply) => {
      this.#waiting.push({ request, endMs: this.#parts.clock.nowMs() + request.waitMs, reply });
      this.#waitingBytes += request.message.length;
      this.#start();
    });
  }

  /** Unloads the actor if it is idle, or if its session may end before the next sweep. */
  sweep(nowMs: number, intervalMs: number): void {
    if (this.#isRunning || this.#activation === null) return;
    const { ownership } = this.#activation;
    const isIdle = nowMs - this.#usedAtMs >= this.#parts.idleMs;
    if (isIdle || ownership.lost.aborted || ownership.sessionEndsInMs() <= intervalMs) this.#unloadSoon();
  }

  /** Refuses the waiting messages, finishes the present one, and unloads the actor. */
  close(refusal: CallReply): void {
    this.#replyToAll(refusal);
    this.#unloadSoon();
  }

  get #name(): string {
    return nameActor(this.#definition.name, this.#key);
  }

  #unloadSoon(): void {
    this.#mustUnload = true;
    this.#start();
  }

  #start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#parts.track(this.#run());
  }

  async #run(): Promise<void> {
    for (;;) {
      if (this.#mustUnload || this.#activation?.ownership.lost.aborted === true) await this.#unload();
      const next = this.#waiting.shift();
      if (next === undefined && !this.#mustUnload) break;
      if (next === undefined) continue;
      this.#waitingBytes -= next.request.message.length;
      next.reply(await this.#serve(next));
    }
    this.#isRunning = false;
    this.#usedAtMs = this.#parts.clock.nowMs();
    if (this.#activation === null) this.#onEmpty();
  }

  async #unload(): Promise<void> {
    const activation = this.#activation;
    this.#activation = null;
    this.#mustUnload = false;
    await activation?.end();
  }

  async #serve({ request, endMs }: Waiting): Promise<CallReply> {
    if (this.#parts.clock.nowMs() > endMs)
      return retryReply("OVERLOADED", `The message for ${this.#name} waited too long.`);
    let activation: Activation | Owned;
    try {
      activation = await this.#activate(request.unreachable);
    } catch (error) {
      return this.#replyToAll(errorReply(error, false));
    }
    if (!(activation instanceof Activation)) {
      const isOwnUrl = activation.url === this.#parts.url;
      const reason = `An earlier worker at this URL owns ${this.#name} for another ${activation.leaseMs} ms.`;
      return this.#replyToAll(isOwnUrl ? retryReply("NO_WORKER", reason) : { kind: "redirect", url: activation.url });
    }
    return activation.serve(request).catch((error: unknown) => errorReply(error, true));
  }

  /** Returns an activation whose state is current, or the worker that owns the actor. */
  async #activate(unreachable: string | undefined): Promise<Activation | Owned> {
    if (this.#activation === null) {
      const ownership = await Ownership.acquire(this.#parts, this.#definition.name, this.#key, unreachable);
      if (!(ownership instanceof Ownership)) return ownership;
      this.#activation = new Activation(this.#parts, this.#definition, this.#key, ownership);
    }
    await this.#activation.ownership.confirm();
    return this.#activation;
  }

  /** The others would only get the same refusal, each after a command of its own. */
  #replyToAll(refusal: CallReply): CallReply {
    this.#waitingBytes = 0;
    for (const { reply } of this.#waiting.splice(0)) reply(refusal);
    return refusal;
  }
}

function errorReply(error: unknown, mayHaveSent: boolean): CallReply {
  const { code, outcome } =
    error instanceof QuorateError ? error : ({ code: "ASSERTION", outcome: "unknown" } as const);
  const mayBeSaved = mayHaveSent && outcome !== "not-applied";
  return { kind: mayTryAgain(error) ? "retry" : "failed", code, reason: reasonOf(error), mayBeSaved };
}
