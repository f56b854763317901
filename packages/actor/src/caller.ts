import {
  type Clock,
  type Code,
  decodeCbor,
  type Detail,
  forwardAbort,
  isOutage,
  isUnavailable,
  Knob,
  nextBackoffMs,
  type Outcome,
  QuorateError,
  reasonOf,
  type RefusalFields,
} from "@quorate/base";
import { choosePauseMs, limitWait, pause } from "@quorate/client";
import { type CallOptions, refusedError } from "@quorate/machine";
import { type AnyActor, encodeValue, nameActor, storedKeyOf } from "./definition.ts";
import { type CallReply, MESSAGE_FORMAT, type Refusal, replyCodec, requestCodec } from "./messages.ts";
import { ISSUE_PASS_TOPIC, passCodec, passRequestCodec } from "./passes.ts";
import { Reachability } from "./reachability.ts";
import { chooseWorker } from "./rendezvous.ts";

/**
 * Delivers a request to the worker at `url`, and returns its reply. It must deliver the request at most once. If it
 * throws, the call is repeated. To say that the request was not delivered, throw a QuorateError with the outcome
 * `not-applied`: `NO_WORKER` then tries another worker, and any other code ends the call.
 */
export type Send = (url: string, request: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>;

/** The announced workers of one kind of actor, kept up to date. */
export interface WorkerList {
  readonly urls: readonly string[];
  /** Returns a signal that aborts when `url`, which is one of `urls`, is withdrawn. */
  withdrawn(url: string): AbortSignal;
}

export interface ActorCallerParts {
  readonly clock: Clock;
  /** Unique for each caller. */
  readonly id: string;
  /** Spreads the retries of callers over time. */
  readonly seed: number;
  clusterId(): number | undefined;
  workersOf(actor: string): Promise<WorkerList>;
  askAnyNode(topic: string, content: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
}

/** Long enough for another worker to take over. */
export const CALL_TIMEOUT_MS = 30_000;
/** The first attempt may take this much longer than `handle`. */
const ATTEMPT_EXTRA_MS = 2_000;
const PAUSE_MS_MIN = 20;
const PAUSE_MS_MAX = 500;
const PASS_TIMEOUT_MS = 5_000;
const OWNERS_MAX = new Knob("actors.ownersMax", 10_000);

/** One call, over all its attempts. */
interface Call {
  readonly definition: AnyActor;
  readonly key: string;
  readonly number: number;
  readonly message: Uint8Array;
  readonly send: Send;
  /** Aborts when nobody waits for the call any more. */
  readonly ended: AbortSignal;
  readonly endMs: number;
  stampMs: number;
  attemptMs: number;
  /** Whether some copy may have run, or may still run. */
  isInDoubt: boolean;
  /** The workers whose last attempt had no reply, or that cannot activate the actor. */
  readonly unreachable: Set<string>;
  /** By URL: the workers that have failed to activate the actor for this call. */
  readonly failures: Map<string, Refusal>;
  /** Why the last attempt did not end the call. */
  obstacle: { readonly code: Code; readonly reason: string } | null;
}

/** What a caller has to show to one worker of one kind of actor. */
interface HeldPass {
  /** Empty until the worker demands one. */
  text: string;
  /** All calls share the request for a new pass. */
  renewal: Promise<void> | null;
}

/** Sends the calls of one connection to workers, and repeats them until one answers. */
export class ActorCaller {
  readonly #parts: ActorCallerParts;
  /** The numbers of the open calls, in ascending order. */
  readonly #open = new Set<number>();
  /** The last known owners that rendezvous hashing would not find. */
  readonly #owners = new Map<string, string>();
  /** By the name of the actor. */
  readonly #reachability = new Map<string, Reachability>();
  /** By `WorkerList.withdrawn`, so that a pass is dropped with the announcement of its worker. */
  readonly #passes = new WeakMap<AbortSignal, HeldPass>();
  #lastNumber = 0;
  /** Corrects the wall clock after a worker has refused a stamp. */
  #stampOffsetMs = 0;

  constructor(parts: ActorCallerParts) {
    this.#parts = parts;
  }

  async call(definition: AnyActor, key: string, value: unknown, send: Send, options: CallOptions): Promise<unknown> {
    const { clock } = this.#parts;
    const { timeoutMs = CALL_TIMEOUT_MS, signal } = options;
    const message = encodeValue(value, `The message for ${nameActor(definition.name, key)}`, "BAD_COMMAND");
    const ended = new AbortController();
    const call: Call = {
      definition,
      key,
      number: ++this.#lastNumber,
      message,
      send,
      ended: ended.signal,
      endMs: timeoutMs === 0 ? Infinity : clock.nowMs() + timeoutMs,
      stampMs: Math.max(1, Math.floor(clock.wallMs() + this.#stampOffsetMs)),
      attemptMs: definition.timeoutMs + ATTEMPT_EXTRA_MS,
      isInDoubt: false,
      unreachable: new Set(),
      failures: new Map(),
      obstacle: null,
    };
    this.#open.add(call.number);
    try {
      const result = await limitWait(clock, timeoutMs, signal, this.#attemptAll(call), (code, why) => {
        // At once, because the outcome of the error is only true if nothing is sent after it.
        ended.abort();
        const [failure] = call.failures.values();
        if (code === "DEADLINE" && failure) return callError(call, failure.code, `${why}. ${failure.reason}`);
        const { obstacle } = call;
        const reason = obstacle === null ? `${why}.` : `${why}. ${obstacle.reason}`;
        return callError(call, code === "DEADLINE" && obstacle?.code === "NO_WORKER" ? "NO_WORKER" : code, reason);
      });
      return decodeCbor(result!);
    } finally {
      this.#open.delete(call.number);
    }
  }

  /** Returns null if the call has ended otherwise. */
  async #attemptAll(call: Call): Promise<Uint8Array | null> {
    const { clock, seed } = this.#parts;
    for (let round = 0; !call.ended.aborted; round++) {
      const workers = await this.#findWorkers(call);
      const result = workers === null ? null : await this.#tryEachWorker(call, workers);
      if (result !== null) return result;
      await pause(clock, choosePauseMs(PAUSE_MS_MIN, PAUSE_MS_MAX, round, seed, call.number), call.ended);
    }
    return null;
  }

  async #findWorkers(call: Call): Promise<WorkerList | null> {
    try {
      const workers = await this.#parts.workersOf(call.definition.name);
      if (workers.urls.length > 0) return workers;
      call.obstacle = { code: "NO_WORKER", reason: "No worker is announced. Start one with serveActors." };
    } catch (error) {
      noteObstacle(call, error, isOutage(error));
    }
    return null;
  }

  /** Asks each worker at most once, and stops early if the owner is known but does not serve. */
  async #tryEachWorker(call: Call, workers: WorkerList): Promise<Uint8Array | null> {
    const storedKey = storedKeyOf(call.definition.name, call.key);
    const tried = new Set<string>();
    const renewed = new Set<string>();
    let wasRestamped = false;
    while (!call.ended.aborted) {
      const untried = workers.urls.filter((url) => !tried.has(url));
      // Behind a firewall, each attempt waits for its time limit, so the others come first.
      const reachable = untried.filter((url) => !call.unreachable.has(url));
      const candidates = reachable.length > 0 ? reachable : untried;
      const owner = this.#owners.get(storedKey);
      const url = owner !== undefined && candidates.includes(owner) ? owner : chooseWorker(candidates, call.key);
      if (url === undefined) break;
      const isRepeat = call.isInDoubt;
      call.isInDoubt = true;
      const pass = this.#passFor(workers.withdrawn(url));
      const shown = pass.text;
      const reply = await this.#attempt(call, url, isRepeat, workers, shown);
      if (reply.kind === "result") {
        if (tried.size > 0 || call.unreachable.size > 0) this.#noteOwner(storedKey, url);
        return reply.result;
      }
      call.isInDoubt = isRepeat || ("mayBeSaved" in reply && reply.mayBeSaved);
      if (reply.kind === "stamp") {
        this.#restamp(call, reply.stampMs);
        if (wasRestamped) break;
        wasRestamped = true;
        continue;
      }
      if ("needsPass" in reply) {
        if (renewed.has(url)) {
          call.obstacle = { code: "NO_WORKER", reason: reply.reason };
          tried.add(url);
        } else if (pass.text === shown && !(await this.#renew(call, url, pass))) break;
        renewed.add(url);
        continue;
      }
      tried.add(url);
      if (reply.kind === "redirect") {
        const isAnnounced = workers.urls.includes(reply.url);
        if (isAnnounced) this.#noteOwner(storedKey, reply.url);
        else call.obstacle = { code: "NO_WORKER", reason: `Its owner at ${reply.url} is not announced.` };
        if (!isAnnounced || tried.has(reply.url)) break;
        continue;
      }
      if (reply.activation !== undefined) call.unreachable.add(url);
      if (reply.activation === "failed") call.failures.set(url, reply);
      const haveAllFailed = reply.activation === "failed" && workers.urls.every((each) => call.failures.has(each));
      if (reply.kind === "failed" && reply.refusal !== undefined) throw refusedCallError(call, reply.refusal);
      if (reply.kind === "failed" || haveAllFailed) throw callError(call, reply.code, reply.reason);
      call.obstacle = reply;
    }
    return null;
  }

  #passFor(announcement: AbortSignal): HeldPass {
    const pass = this.#passes.get(announcement) ?? { text: "", renewal: null };
    this.#passes.set(announcement, pass);
    return pass;
  }

  /** Returns false if no node can be asked now. Throws if the nodes refuse the caller. */
  async #renew(call: Call, url: string, pass: HeldPass): Promise<boolean> {
    const content = passRequestCodec.encode({ actor: call.definition.name, url, holder: "", refused: pass.text });
    pass.renewal ??= this.#parts
      .askAnyNode(ISSUE_PASS_TOPIC, content, PASS_TIMEOUT_MS)
      .then((answer) => void (pass.text = passCodec.decode(answer)))
      .finally(() => (pass.renewal = null));
    try {
      await pass.renewal;
      return true;
    } catch (error) {
      noteObstacle(call, error, isUnavailable(error));
      return false;
    }
  }

  async #attempt(call: Call, url: string, isRepeat: boolean, workers: WorkerList, pass: string): Promise<CallReply> {
    const { clock, id: caller } = this.#parts;
    const { definition, key, number, stampMs, message, attemptMs } = call;
    const [oldestOpen = number] = this.#open;
    const owner = this.#owners.get(storedKeyOf(definition.name, key));
    call.unreachable.delete(url);
    const [unreachable] = owner !== undefined && call.unreachable.has(owner) ? [owner] : call.unreachable;
    const clusterId = this.#parts.clusterId();
    const withdrawn = workers.withdrawn(url);
    const reachability = this.#reachability.get(definition.name) ?? new Reachability(clock);
    this.#reachability.set(definition.name, reachability);
    reachability.probeIfDue(workers.urls, call.send);
    const request = requestCodec.encode({
      format: MESSAGE_FORMAT,
      actor: definition.name,
      key,
      call: { caller, number, releasedTo: oldestOpen - 1, stampMs },
      isRepeat,
      waitMs: Math.max(0, Math.ceil(Math.min(attemptMs, call.endMs - clock.nowMs()))),
      message,
      prefers: chooseWorker(reachability.reachable(workers.urls), key) ?? url,
      ...(unreachable === undefined ? {} : { unreachable }),
      ...(clusterId === undefined ? {} : { clusterId }),
      ...(pass === "" ? {} : { pass }),
    });
    const attempt = new AbortController();
    const stopForwarding = forwardAbort([call.ended, withdrawn], attempt);
    try {
      const sending = Promise.resolve(call.send(url, request, attempt.signal));
      const reply = await limitWait(clock, attemptMs, attempt.signal, sending, (code) => {
        if (code === "DEADLINE") call.attemptMs = nextBackoffMs(call.attemptMs);
        attempt.abort();
        return new Error("no reply");
      });
      const decoded = replyCodec.decode(reply);
      reachability.noteReply(url);
      return decoded;
    } catch (error) {
      call.unreachable.add(url);
      reachability.noteFailure(url);
      const reason = `The worker at ${url} did not serve it: ${reasonOf(error)}`;
      if (!(error instanceof QuorateError) || error.outcome !== "not-applied")
        return { kind: "retry", code: "NO_WORKER", reason, mayBeSaved: true };
      return { kind: error.code === "NO_WORKER" ? "retry" : "failed", code: error.code, reason, mayBeSaved: false };
    } finally {
      stopForwarding();
    }
  }

  /** Only a call that has certainly not run may get another stamp. */
  #restamp(call: Call, stampMs: number): void {
    // Even if this call fails. Otherwise each later one would too, while the first worker that it tries is unreachable.
    this.#stampOffsetMs = stampMs - this.#parts.clock.wallMs();
    if (call.isInDoubt) {
      const reason = "The actor no longer remembers whether it has saved this call. Read its state to find out.";
      throw callError(call, "RELEASED", reason);
    }
    call.stampMs = stampMs;
  }

  #noteOwner(storedKey: string, url: string): void {
    this.#owners.delete(storedKey);
    this.#owners.set(storedKey, url);
    if (this.#owners.size > OWNERS_MAX.value) this.#owners.delete(this.#owners.keys().next().value!);
  }
}

/** Ends the call with the error of a request to the cluster, unless waiting may help. */
function noteObstacle(call: Call, error: unknown, mayWait: boolean): void {
  const code = error instanceof QuorateError ? error.code : "ASSERTION";
  if (!mayWait) throw callError(call, code, reasonOf(error), error);
  call.obstacle = { code, reason: reasonOf(error) };
}

function describeCall({ definition, key, isInDoubt }: Call): { subject: string; outcome: Outcome; detail: Detail } {
  return {
    subject: `The call to ${nameActor(definition.name, key)}`,
    outcome: isInDoubt ? "unknown" : "not-applied",
    detail: { actor: definition.name, key },
  };
}

function refusedCallError(call: Call, refusal: RefusalFields): QuorateError {
  const { subject, outcome, detail } = describeCall(call);
  return refusedError(refusal, subject, { outcome, detail });
}

function callError(call: Call, code: Code, reason: string, cause?: unknown): QuorateError {
  const { subject, outcome, detail } = describeCall(call);
  // The detail of the cause tells a refused client from a missing right.
  const fullDetail = { ...(cause instanceof QuorateError ? cause.detail : {}), ...detail };
  return new QuorateError(code, `${subject} failed: ${reason}`, { outcome, detail: fullDetail, cause });
}
