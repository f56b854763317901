import type { Call, Inlet, Outlet, Sender } from "./call.ts";
import { EtcdError, etcdError, fromQuorateError, ownError } from "./errors.ts";
import { type Intake, IntakeEntry } from "./intake.ts";
import type { Handler } from "./methods.ts";
import type { KeyRights } from "./rights.ts";
import type { Store } from "./store.ts";

/** The requests of one stream that have no answer yet. */
const WAITING_MAX = 16_384;

/** One call, from its first request to its end. No error in its handler reaches the transport as an exception. */
export class Exchange implements Call<object>, Inlet {
  readonly store: Store;
  readonly sender: Sender;
  readonly rights: KeyRights;
  readonly #handler: Handler<"Empty", "Empty">;
  readonly #lasting: Set<Exchange>;
  readonly #intake: Intake | null;
  #entry: IntakeEntry | null = null;
  /** Null once the call has ended. */
  #outlet: Outlet | null;
  #stream: Inlet | null = null;
  #ending: AbortController | null = null;
  #queue: Promise<void> | null = null;
  #waitingCount = 0;
  #hasRequest = false;
  /** A handler keeps its room in the intake until it has ended, even if the client has gone. */
  #isRunning = false;

  /**
   * @param lasting - has the call from the time that it asks for its `signal`, as all do that may last.
   * @param intake - where its request waits under overload; null if it never does.
   */
  constructor(
    store: Store,
    handler: Handler<"Empty", "Empty">,
    sender: Sender,
    rights: KeyRights,
    outlet: Outlet,
    lasting: Set<Exchange>,
    intake: Intake | null,
  ) {
    this.store = store;
    this.#handler = handler;
    this.sender = sender;
    this.rights = rights;
    this.#outlet = outlet;
    this.#lasting = lasting;
    this.#intake = intake;
    if (typeof handler === "function") return;
    lasting.add(this);
    this.#stream = handler.stream(this);
  }

  get signal(): AbortSignal {
    this.#ending ??= new AbortController();
    if (this.#outlet === null) this.cancel();
    else this.#lasting.add(this);
    return this.#ending.signal;
  }

  get isEnded(): boolean {
    return this.#outlet === null;
  }

  get hasRoom(): boolean {
    return this.#outlet?.hasRoom ?? false;
  }

  /** Like `receive`, but the request may have to wait for its turn, and is decoded only then. */
  receiveEncoded(bytes: Uint8Array, decode: () => object): void {
    if (this.#intake === null || this.#outlet === null) return this.receive(decode());
    if (this.#entry !== null) throw secondRequestError();
    const begin = (): void => {
      try {
        this.receive(decode());
      } catch (error) {
        this.end(error);
      }
    };
    const refuse = (): void => this.end(etcdError("too many requests"));
    const applicant = { client: this.sender.connection ?? "", bytes, begin, refuse };
    this.#entry = new IntakeEntry(applicant, this.store.node.clock.nowMs());
    this.#intake.enter(this.#entry);
  }

  receive(request: object): void {
    if (!this.check()) return;
    const handler = this.#handler;
    try {
      if (typeof handler !== "function") return this.#stream!.receive(request);
      if (this.#hasRequest) throw secondRequestError();
      this.#hasRequest = true;
      handler(this, request).then(
        (response) => {
          this.#leaveIntake(true);
          this.#answer(response);
        },
        (error: unknown) => {
          this.#leaveIntake(false);
          this.end(error);
        },
      );
      this.#isRunning = true;
    } catch (error) {
      this.end(error);
    }
  }

  finish(): void {
    if (this.#stream !== null) this.#stream.finish();
    else if (!this.#hasRequest && this.#entry === null)
      this.end(ownError("invalidArgument", "the call has no request"));
  }

  drained(): void {
    this.#stream?.drained();
  }

  /** Ends the call if its token or the leader is gone. Returns whether it goes on. */
  check(): boolean {
    if (!this.rights.isCurrent()) this.end(etcdError("invalid auth token"));
    else if (this.sender.needsLeader && this.store.isLeaderless) this.end(etcdError("no leader"));
    return this.#outlet !== null;
  }

  send(response: object): void {
    if (this.check()) this.#outlet!.send(response);
  }

  end(error: unknown): void {
    const outlet = this.#outlet;
    const failure = error === null ? null : toEtcdError(this.store, error);
    this.cancel();
    outlet?.end(failure);
  }

  /** Ends the call without a word to the client, which has gone. */
  cancel(): void {
    this.#outlet = null;
    if (!this.#isRunning) this.#leaveIntake(false);
    if (this.#stream !== null || this.#ending !== null) this.#lasting.delete(this);
    this.#ending?.abort(ownError("unavailable", "the call has ended"));
  }

  inOrder<T>(work: T | Promise<T>, handle: (result: T) => void): void {
    if (++this.#waitingCount > WAITING_MAX) this.end(etcdError("too many requests"));
    this.#queue = Promise.all([work, this.#queue])
      .then(([result]) => {
        this.#waitingCount -= 1;
        if (this.#outlet !== null) handle(result);
      })
      .catch((error: unknown) => this.end(error));
  }

  #leaveIntake(hasSucceeded: boolean): void {
    if (this.#entry !== null && this.#entry.place !== null) this.#intake!.leave(this.#entry, hasSucceeded);
  }

  /** Without `check`: a client repeats a call after those errors, and this one has taken effect. */
  #answer(response: object): void {
    try {
      this.#outlet?.send(response);
      this.end(null);
    } catch (error) {
      this.end(error);
    }
  }
}

function secondRequestError(): EtcdError {
  return ownError("internal", "this method takes one request, and the first may be applied");
}

function toEtcdError(store: Store, error: unknown): EtcdError {
  return error instanceof EtcdError ? error : fromQuorateError(store.node.triage(error));
}
