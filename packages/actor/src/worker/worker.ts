import { LeaseClock, QuorateError, reasonOf } from "@quorate/base";
import { type AnyActor, storedKeyOf } from "../definition.ts";
import { actorsMachine } from "../machine/machine.ts";
import type { CallReply, CallRequest } from "../messages.ts";
import { Admission } from "./admission.ts";
import { Balancer } from "./balancer.ts";
import type { WorkerContext, WorkerParts } from "./context.ts";
import { Mailbox, retryReply } from "./mailbox.ts";

/** Serves actors from memory. It knows neither HTTP nor how callers find it. */
export class Worker {
  readonly #parts: WorkerParts;
  readonly #definitions: ReadonlyMap<string, AnyActor>;
  readonly #admission: Admission;
  readonly #balancers: readonly Balancer[];
  readonly #mailboxes = new Map<string, Mailbox>();
  readonly #pending = new Set<Promise<unknown>>();
  readonly #closing = new AbortController();
  #cancelSweep: (() => void) | null = null;

  constructor(context: WorkerContext, definitions: readonly AnyActor[]) {
    this.#parts = {
      ...context,
      leaseClock: new LeaseClock(context.clock),
      codecs: actorsMachine().codecs,
      closing: this.#closing.signal,
      track: (work) => this.#track(work),
    };
    this.#definitions = new Map(definitions.map((definition) => [definition.name, definition]));
    this.#admission = new Admission(context);
    this.#balancers = definitions.map(({ name }) => new Balancer(this.#parts, name));
  }

  /** Never rejects. */
  async serve(request: CallRequest): Promise<CallReply> {
    if (this.#closing.signal.aborted) return this.#closedReply();
    const ownId = this.#parts.clusterId();
    if (request.clusterId !== undefined && ownId !== undefined && request.clusterId !== ownId) {
      const reason = `The worker at ${this.#parts.url} serves another cluster, as after a restore. Start a worker for this one.`;
      return retryReply("NO_WORKER", reason);
    }
    const definition = this.#definitions.get(request.actor);
    if (definition === undefined)
      return retryReply("NO_WORKER", `The worker at ${this.#parts.url} does not serve the actor "${request.actor}".`);
    const refusal = await this.#admission.findRefusal(request);
    if (refusal !== null) return refusal;
    if (this.#closing.signal.aborted) return this.#closedReply();
    const storedKey = storedKeyOf(definition.name, request.key);
    let mailbox = this.#mailboxes.get(storedKey);
    if (mailbox === undefined) {
      mailbox = new Mailbox(this.#parts, definition, request.key, () => this.#mailboxes.delete(storedKey));
      this.#mailboxes.set(storedKey, mailbox);
      this.#scheduleSweep();
    }
    return mailbox.add(request);
  }

  /** Finishes the messages that are being handled, then unloads and releases all actors. */
  async close(): Promise<void> {
    this.#closing.abort();
    this.#cancelSweep?.();
    for (const mailbox of [...this.#mailboxes.values()]) mailbox.close(this.#closedReply());
    while (this.#pending.size > 0) await Promise.all(this.#pending);
  }

  #closedReply(): CallReply {
    return retryReply("NO_WORKER", `The worker at ${this.#parts.url} is closed.`);
  }

  #scheduleSweep(): void {
    const { clock, idleMs, leaseMs } = this.#parts;
    const intervalMs = Math.min(idleMs, leaseMs) / 5;
    const sweep = (): void => {
      this.#cancelSweep = null;
      const nowMs = clock.nowMs();
      const mailboxes = [...this.#mailboxes.values()];
      for (const mailbox of mailboxes) mailbox.sweep(nowMs, intervalMs);
      for (const balancer of this.#balancers) this.#track(balancer.balance(mailboxes));
      if (this.#mailboxes.size > 0) this.#scheduleSweep();
    };
    this.#cancelSweep ??= clock.after(intervalMs, sweep, true);
  }

  #track(work: Promise<unknown>): void {
    const ended: Promise<unknown> = work
      .catch((cause: unknown) =>
        this.#parts.onError(
          cause instanceof QuorateError
            ? cause
            : new QuorateError("ASSERTION", `A worker failed: ${reasonOf(cause)}`, { outcome: "unknown", cause }),
        ),
      )
      .then(() => this.#pending.delete(ended));
    this.#pending.add(ended);
  }
}
