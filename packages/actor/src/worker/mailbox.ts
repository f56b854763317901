import { type Code, hasCode, QuorateError, reasonOf, refusalOf } from "@quorate/base";
import { type AnyActor, nameActor } from "../definition.ts";
import type { Owned } from "../machine/command.ts";
import type { CallReply, CallRequest } from "../messages.ts";
import { Activation } from "./activation.ts";
import type { WorkerParts } from "./context.ts";
import { type AnnouncedWorker, Handover } from "./handover.ts";
import { mayTryAgain, Ownership } from "./ownership.ts";
import { Setback } from "./setback.ts";

const WAITING_MAX = 1_000;
const WAITING_BYTES_MAX = 16 << 20;
/** A handover is put off while a waiting call has less than this share of a lease left. */
const HANDOVER_LEASES = 0.1;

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
  readonly key: string;
  readonly #parts: WorkerParts;
  readonly #definition: AnyActor;
  readonly #onEmpty: () => void;
  readonly #waiting: Waiting[] = [];
  readonly #handover: Handover;
  readonly #setback: Setback;
  /** The worker that should get the actor after the present message. */
  #successor: AnnouncedWorker | null = null;
  #waitingBytes = 0;
  #activation: Activation | null = null;
  #isRunning = false;
  #mustUnload = false;
  #usedAtMs = 0;

  /** @param onEmpty - called when it has no messages, no actor and no calls to send elsewhere. It is not used again. */
  constructor(parts: WorkerParts, definition: AnyActor, key: string, onEmpty: () => void) {
    this.#parts = parts;
    this.#definition = definition;
    this.key = key;
    this.#onEmpty = onEmpty;
    this.#handover = new Handover(parts);
    this.#setback = new Setback(parts);
  }

  get actor(): string {
    return this.#definition.name;
  }

  add(request: CallRequest): Promise<CallReply> {
    this.#handover.noteRequest(request);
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
    if (this.#isRunning) return;
    if (this.#activation === null) return this.#endIfEmpty();
    const { ownership } = this.#activation;
    const isIdle = nowMs - this.#usedAtMs >= this.#parts.idleMs;
    if (isIdle || ownership.lost.aborted || ownership.sessionEndsInMs() <= intervalMs) this.#unloadSoon();
  }

  noteHome(url: string): void {
    this.#handover.noteHome(url);
  }

  /** Hands the actor over after the present message. Returns false if it must stay for now. */
  handOverSoon(home: AnnouncedWorker): boolean {
    if (!this.#mayMoveTo(home)) return false;
    this.#successor = home;
    this.#start();
    return true;
  }

  /** Refuses the waiting messages, finishes the present one, and unloads the actor. */
  close(refusal: CallReply): void {
    this.#replyToAll(refusal);
    this.#unloadSoon();
  }

  get #name(): string {
    return nameActor(this.#definition.name, this.key);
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
      if (this.#successor !== null) await this.#handOver(this.#successor);
      const next = this.#waiting.shift();
      if (next === undefined && !this.#mustUnload) break;
      if (next === undefined) continue;
      this.#waitingBytes -= next.request.message.length;
      next.reply(await this.#serve(next));
    }
    this.#isRunning = false;
    this.#usedAtMs = this.#parts.clock.nowMs();
    this.#endIfEmpty();
  }

  #endIfEmpty(): void {
    if (this.#activation === null && !this.#handover.isRedirecting && !this.#setback.isRecent) this.#onEmpty();
  }

  #mayMoveTo(home: AnnouncedWorker): boolean {
    if (this.#activation === null || !this.#handover.mayMoveTo(home)) return false;
    const doneMs = this.#parts.clock.nowMs() + HANDOVER_LEASES * this.#parts.leaseMs;
    return this.#waiting.every(({ endMs }) => endMs > doneMs);
  }

  async #handOver(home: AnnouncedWorker): Promise<void> {
    this.#successor = null;
    // A caller may have objected during the last message.
    if (!this.#mayMoveTo(home)) return;
    const activation = this.#activation!;
    this.#activation = null;
    await activation.end("another worker");
    this.#handover.beginRedirects(home.url);
  }

  async #unload(): Promise<void> {
    const activation = this.#activation;
    this.#activation = null;
    this.#mustUnload = false;
    await activation?.end("this worker");
  }

  async #serve({ request, endMs }: Waiting): Promise<CallReply> {
    if (this.#parts.clock.nowMs() > endMs)
      return retryReply("OVERLOADED", `The message for ${this.#name} waited too long.`);
    const url = this.#handover.redirect(request);
    if (url !== null) return { kind: "redirect", url };
    const refusal = this.#activation === null ? this.#setback.refusal(request) : null;
    if (refusal !== null) return refusal;
    let activation: Activation | Owned;
    try {
      activation = await this.#activate(request.unreachable);
    } catch (error) {
      // Another worker may have a token with more rights. A token that was served before may soon be again, so calls wait.
      if (hasCode(error, "DENIED") && !mayTryAgain(error)) return this.#giveUp(error as QuorateError, request);
      return this.#replyToAll(errorReply(error, false));
    }
    if (!(activation instanceof Activation)) {
      const isOwnUrl = activation.url === this.#parts.url;
      const reason = `An earlier worker at this URL owns ${this.#name} for another ${activation.leaseMs} ms.`;
      return this.#replyToAll(isOwnUrl ? retryReply("NO_WORKER", reason) : { kind: "redirect", url: activation.url });
    }
    try {
      return await activation.serve(request);
    } catch (error) {
      if (activation.isLoaded || !hasCode(error, "ACTOR_FAILED")) return errorReply(error, true);
      return await this.#giveUp(error as QuorateError, request);
    } finally {
      if (activation.isLoaded) this.#setback.clear();
    }
  }

  /** Releases the actor before the reply, or the next worker would redirect the caller back here. */
  async #giveUp(error: QuorateError, request: CallRequest): Promise<CallReply> {
    const activation = this.#activation;
    this.#activation = null;
    await activation?.end("another worker");
    this.#setback.noteFailure(error, [request, ...this.#waiting.map((waiting) => waiting.request)]);
    return this.#setback.refusal(request) ?? errorReply(error, false);
  }

  /** Returns an activation whose state is current, or the worker that owns the actor. */
  async #activate(unreachable: string | undefined): Promise<Activation | Owned> {
    if (this.#activation === null) {
      const ownership = await Ownership.acquire(this.#parts, this.#definition.name, this.key, unreachable);
      if (!(ownership instanceof Ownership)) return ownership;
      this.#activation = new Activation(this.#parts, this.#definition, this.key, ownership);
      this.#handover.noteAcquired();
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
  const refusal = error instanceof QuorateError ? refusalOf(error) : null;
  if (refusal !== null) return { kind: "failed", code, reason: refusal.reason, refusal, mayBeSaved };
  return { kind: mayTryAgain(error) ? "retry" : "failed", code, reason: reasonOf(error), mayBeSaved };
}
