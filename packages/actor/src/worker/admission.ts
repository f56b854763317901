/**
 * Decides which calls a worker serves (see `passes.ts`). It asks the cluster about each pass at most twice a second, and
 * serves no call that it cannot check.
 */
import { reasonOf } from "@quorate/base";
import type { CallReply, CallRequest } from "../messages.ts";
import { CHECK_PASS_TOPIC, passCheckCodec, type PassVerdict, passVerdictCodec } from "../passes.ts";
import type { WorkerContext } from "./context.ts";
import { retryReply } from "./mailbox.ts";

/** Nodes read their tokens file as often, so a removed token is refused within a second. */
const VERDICT_MS = 500;
/** A cluster that demands no passes is asked again in the background, so that its calls never wait. */
const OPEN_REFRESH_MS = 5_000;
const OPEN_MS = 30_000;
const CHECK_TIMEOUT_MS = 5_000;
/** Strangers can invent passes, and their checks must not use up the requests of the worker's connection. */
const RUNNING_CHECKS_MAX = 500;

interface Check {
  readonly askedMs: number;
  /** The error if the cluster gave no verdict. */
  readonly verdict: Promise<PassVerdict | { readonly error: unknown }>;
}

export class Admission {
  readonly #context: WorkerContext;
  /** By actor and pass, oldest first. */
  readonly #checks = new Map<string, Check>();
  #runningChecks = 0;
  /** When the worker asked, if the last verdict was `open`. */
  #openSinceMs = -Infinity;

  constructor(context: WorkerContext) {
    this.#context = context;
  }

  /** Returns null if the request may be served. Never rejects. */
  async findRefusal({ actor, pass = "" }: CallRequest): Promise<CallReply | null> {
    const { clock, url } = this.#context;
    const openForMs = clock.nowMs() - this.#openSinceMs;
    if (openForMs < OPEN_MS) {
      if (openForMs >= OPEN_REFRESH_MS) this.#check(actor, "");
      return null;
    }
    const verdict = await this.#check(actor, pass)?.verdict;
    if (verdict === undefined) return retryReply("OVERLOADED", `The worker at ${url} checks too many callers at once.`);
    if (typeof verdict === "object")
      return retryReply("NO_WORKER", `The worker at ${url} cannot check its caller: ${reasonOf(verdict.error)}`);
    if (verdict !== "invalid") return null;
    const reason = `The cluster has not confirmed the caller's rights to the worker at ${url}.`;
    return { kind: "failed", code: "DENIED", reason, mayBeSaved: false, needsPass: true };
  }

  /** Returns a recent check of the pass, or begins one. Null if too many are running. */
  #check(actor: string, pass: string): Check | null {
    const nowMs = this.#context.clock.nowMs();
    for (const [name, { askedMs }] of this.#checks) {
      if (nowMs - askedMs < VERDICT_MS) break;
      this.#checks.delete(name);
    }
    const name = `${actor}/${pass}`;
    const recent = this.#checks.get(name);
    if (recent !== undefined) return recent;
    if (this.#runningChecks >= RUNNING_CHECKS_MAX) return null;
    this.#runningChecks++;
    const verdict = this.#ask(actor, pass)
      .then((answer) => {
        this.#openSinceMs = answer === "open" ? nowMs : -Infinity;
        return answer;
      })
      .catch((error: unknown) => ({ error }))
      .finally(() => this.#runningChecks--);
    const check = { askedMs: nowMs, verdict };
    this.#checks.set(name, check);
    return check;
  }

  async #ask(actor: string, pass: string): Promise<PassVerdict> {
    const content = passCheckCodec.encode({ actor, url: this.#context.url, pass });
    return passVerdictCodec.decode(await this.#context.askAnyNode(CHECK_PASS_TOPIC, content, CHECK_TIMEOUT_MS));
  }
}
