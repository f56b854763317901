import { decodeCbor, QuorateError, reasonOf, sameBytes, splitRefusal } from "@quorate/base";
import { limitWait } from "@quorate/client";
import { DELETE_STATE, refusalTextOf, refusedError } from "@quorate/machine";
import { type ActorContext, type AnyActor, encodeValue, nameActor } from "../definition.ts";
import { findResult } from "../machine/results.ts";
import type { CallReply, CallRequest } from "../messages.ts";
import type { WorkerParts } from "./context.ts";
import type { Ownership } from "./ownership.ts";

/** A stamp that is further ahead would soon raise `forgottenTo` above the stamps of all other callers. */
const STAMP_AHEAD_MS_MAX = 60_000;
const NO_PAIR = "must return an array of the next state and the result, and not the state alone. Write [state, result]";
const NO_STATE =
  'returned no state. Return the next state, or the old one to keep it. To delete it, return DELETE_STATE from "quorate"';

/** Runs the user's functions for one actor, during one `Ownership`. One method runs at a time. */
export class Activation {
  readonly ownership: Ownership;
  readonly #parts: WorkerParts;
  readonly #definition: AnyActor;
  readonly #key: string;
  #loading: Promise<unknown> | null = null;
  #loaded: { readonly resource: unknown } | null = null;

  constructor(parts: WorkerParts, definition: AnyActor, key: string, ownership: Ownership) {
    this.#parts = parts;
    this.#definition = definition;
    this.#key = key;
    this.ownership = ownership;
  }

  get isLoaded(): boolean {
    return this.#loaded !== null;
  }

  /** @throws QuorateError, whose outcome says whether the call may be saved. */
  async serve(request: CallRequest): Promise<CallReply> {
    const { ownership } = this;
    const { call, isRepeat } = request;
    const known = findResult(ownership.results, call);
    if (known instanceof Uint8Array) return { kind: "result", result: known };
    const stampMs = Math.max(Math.floor(this.#parts.clock.wallMs()), ownership.results.forgottenTo + 1);
    if (known === "forgotten" || (!isRepeat && call.stampMs > stampMs + STAMP_AHEAD_MS_MAX))
      return { kind: "stamp", stampMs };
    const [state, result] = await this.#handle(request);
    // A repeated call is saved even if it changes nothing. Otherwise an earlier copy could arrive after the reply,
    // and change the state then.
    if (state !== ownership.state || isRepeat) await ownership.save(state, call, result);
    return { kind: "result", result };
  }

  /** Runs `unload`, and releases the actor. Resolves once the next activation may load. Never rejects. */
  async end(nextOwner: "this worker" | "another worker"): Promise<void> {
    const { ownership } = this;
    ownership.abandon();
    if (this.#loaded !== null) await this.#unload(this.#loaded.resource);
    // A `load` that took too long may still open something. If it fails, its caller has been told.
    else void this.#loading?.then((resource) => this.#unload(resource), ignore);
    const releasing = ownership.release();
    this.#parts.track(releasing);
    // Only this worker can acquire the actor before the release. `track` reports the error.
    if (nextOwner === "another worker") await releasing.catch(ignore);
  }

  /** Returns the encoded state and result. The state is `ownership.state` itself if it has not changed. */
  async #handle({ call, message }: CallRequest): Promise<[Uint8Array | null, Uint8Array]> {
    const { functions, initial, name } = this.#definition;
    const { ownership } = this;
    const before = ownership.state ?? initial;
    const decoded = decodeMessage(message);
    const stopRenewing = ownership.keepRenewing();
    try {
      const { resource } = (this.#loaded ??= await this.#load(before));
      const callId = `${call.caller}-${call.number}`;
      // Each run gets a copy of the state, so that a failed one leaves nothing behind.
      const given = decodeCbor(before);
      const returned: unknown = await this.#runLeased("handle", (context) =>
        functions.handle(given, decoded, { ...context, callId, resource }),
      );
      const subject = nameActor(name, this.#key);
      try {
        if (!Array.isArray(returned) || returned.length !== 2 || returned === given)
          throw this.#failure("handle", NO_PAIR);
        const [next, result] = returned as unknown[];
        if (next === undefined && given !== undefined) throw this.#failure("handle", NO_STATE);
        const after =
          next === DELETE_STATE || next === undefined
            ? null
            : encodeValue(next, `The next state of ${subject}`, "ACTOR_FAILED");
        const state = after !== null && sameBytes(after, before) ? ownership.state : after;
        return [state, encodeValue(result, `The result of ${subject}`, "ACTOR_FAILED")];
      } catch (error) {
        throw this.#report(error instanceof QuorateError ? error : this.#failure("handle", reasonOf(error), error));
      }
    } finally {
      stopRenewing();
    }
  }

  async #load(state: Uint8Array): Promise<{ readonly resource: unknown }> {
    const { functions } = this.#definition;
    if (functions.load === undefined) return { resource: undefined };
    try {
      const resource = await this.#runLeased("load", (context) => {
        return (this.#loading = Promise.resolve(functions.load!(decodeCbor(state), context)));
      });
      return { resource };
    } catch (error) {
      // Another worker may be able to load it.
      this.ownership.abandon();
      throw error;
    }
  }

  async #unload(resource: unknown): Promise<void> {
    const { functions } = this.#definition;
    if (functions.unload === undefined) return;
    // `#run` reports the error.
    await this.#run("unload", undefined, new AbortController(), (context) =>
      functions.unload!(resource, context),
    ).catch(ignore);
  }

  /** Runs a function that needs the actor. If the client closes meanwhile, the caller tries another worker. */
  async #runLeased<T>(name: string, run: (context: ActorContext) => T | Promise<T>): Promise<T> {
    const { runs, url } = this.#parts;
    const stop = new AbortController();
    const { signal } = stop;
    const interrupt = (): void =>
      stop.abort(
        new QuorateError("CLOSED", `The client of the worker at ${url} is closed.`, { outcome: "not-applied" }),
      );
    try {
      return await runs.run({ signal, interrupt }, { work: () => this.#run(name, this.ownership.lost, stop, run) });
    } catch (error) {
      // The outcome of an actor's call describes only its state, which an interrupted run leaves as it was.
      throw signal.aborted ? signal.reason : error;
    }
  }

  /**
   * Runs a function of the user until it ends, its time is over, or `lost` aborts. A function that is given up may
   * still run, so the actor is then lost, and the next message gets a higher token.
   */
  async #run<T>(
    name: string,
    lost: AbortSignal | undefined,
    stop: AbortController,
    run: (context: ActorContext) => T | Promise<T>,
  ): Promise<T> {
    const { ownership } = this;
    const { timeoutMs } = this.#definition;
    const running = (async () => {
      try {
        if (lost?.aborted === true) return undefined as never;
        return await run({ key: this.#key, token: ownership.token, signal: stop.signal });
      } catch (cause) {
        const refusal = name === "handle" ? this.#describeRefusal(cause) : null;
        if (refusal !== null) throw refusedError(splitRefusal(refusal), "The message", { outcome: "not-applied" });
        const error = this.#failure(name, `threw: ${reasonOf(cause)}`, cause);
        throw stop.signal.aborted ? error : this.#report(error);
      }
    })();
    return limitWait(this.#parts.clock, timeoutMs, lost, running, (code) => {
      const error =
        code === "DEADLINE"
          ? this.#report(this.#failure(name, `did not end within ${timeoutMs} ms (timeoutMs)`))
          : new QuorateError("FENCED", reasonOf(lost!.reason), { outcome: "not-applied", cause: lost!.reason });
      stop.abort(error);
      if (code === "DEADLINE") ownership.abandon();
      return error;
    });
  }

  #describeRefusal(thrown: unknown): string | null {
    try {
      return refusalTextOf(thrown);
    } catch (invalid) {
      throw this.#report(this.#failure("handle", `threw: ${reasonOf(invalid)}`, invalid));
    }
  }

  #failure(functionName: string, what: string, cause?: unknown): QuorateError {
    const { name } = this.#definition;
    const message = `"${functionName}" for ${nameActor(name, this.#key)} ${what}`;
    return new QuorateError("ACTOR_FAILED", message, {
      outcome: "not-applied",
      detail: { actor: name, key: this.#key },
      cause,
    });
  }

  #report(error: QuorateError): QuorateError {
    this.#parts.onError(error);
    return error;
  }
}

function ignore(): void {}

function decodeMessage(message: Uint8Array): unknown {
  try {
    return decodeCbor(message);
  } catch (cause) {
    throw new QuorateError("BAD_COMMAND", `The message is invalid: ${reasonOf(cause)}`, {
      outcome: "not-applied",
      cause,
    });
  }
}
