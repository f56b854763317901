import { argument, type AsyncClosable } from "@quorate/base";
import { type Caller, type CallOptions, callOptionsOf, lineageOf, type ReadOptions } from "@quorate/machine";

import { encodeCommand, decodeResult } from "../machine/command.ts";
import type { Leader } from "../machine/election.ts";
import { LOCK_MACHINE } from "../machine/machine.ts";
import { decodeAnswer, decodeEvent, encodeQuery, encodeWatch } from "../machine/query.ts";
import {
  CAMPAIGN_ARGUMENTS,
  ELECTION_ARGUMENTS,
  LEADER_ARGUMENTS,
  OBSERVE_ARGUMENTS,
  PROCLAIM_ARGUMENTS,
} from "./election-arguments.ts";
import { lostError, unexpectedAnswerError } from "./errors.ts";
import type { HeldLock } from "./held-lock.ts";
import type { AcquireOptions, IfAvailableOptions, LockClient } from "./lock-client.ts";

/** The leadership of one client, from its election until it resigns or loses the lock. */
export interface Leadership extends AsyncClosable {
  /**
   * The lock that makes this client the leader. It has the state, the abort signal, `assertHeld`,
   * and the fencing token of this leadership.
   */
  readonly held: HeldLock;
  /**
   * Changes the value that observers see. Throws `QuorateError` `LOCK_LOST` if this leadership is
   * over.
   */
  proclaim(value: Uint8Array, options?: CallOptions): Promise<void>;
  /** Resigns. The next candidate is elected immediately. */
  resign(): Promise<void>;
}

/**
 * Leader election: at most one client leads, and all clients can see which. The election uses the
 * lock of the same name.
 */
export interface Election {
  /**
   * Waits in the queue of candidates and resolves once elected. Takes the same options as
   * `acquire`.
   */
  campaign(
    value: Uint8Array,
    options?:
      | Omit<AcquireOptions, "value" | "shared" | "permits" | "mode">
      | Omit<IfAvailableOptions, "value" | "shared" | "permits" | "mode">,
  ): Promise<Leadership>;
  /** Returns the current leader, or null if there is none. */
  leader(options?: ReadOptions): Promise<Leader | null>;
  /**
   * Yields the current leader, or null if there is none. Yields again when the leader or one of its
   * properties changes, for example its `value`. A slow observer may miss some changes, but always
   * gets the latest state.
   */
  observe(options?: CallOptions): AsyncIterable<Leader | null>;
}

/** Creates an election that uses the locks of `caller`. */
export function election(name: string, caller: Caller, locks: LockClient): Election {
  argument.checkArguments("election", ELECTION_ARGUMENTS, arguments);
  return new LockElection(name, caller, locks);
}

class LockElection implements Election {
  readonly #name: string;
  readonly #caller: Caller;
  readonly #locks: LockClient;

  constructor(name: string, caller: Caller, locks: LockClient) {
    this.#name = name;
    this.#caller = caller;
    this.#locks = locks;
  }

  async campaign(value: Uint8Array, options: Partial<IfAvailableOptions> = {}): Promise<Leadership> {
    argument.checkArguments("campaign", CAMPAIGN_ARGUMENTS, arguments);
    const { delayMs, holdMsMax, onDelayed, ifAvailable } = options;
    const acquireOptions = { ...callOptionsOf(options), delayMs, holdMsMax, onDelayed, ifAvailable, value };
    const held = await this.#locks.acquire(this.#name, acquireOptions as IfAvailableOptions);
    return {
      held,
      proclaim: (...values) => this.#proclaim(held, ...values),
      async resign() {
        argument.checkArguments("resign", {}, arguments);
        await held.release();
      },
      [Symbol.asyncDispose]: () => held[Symbol.asyncDispose](),
    };
  }

  async leader(options: ReadOptions = {}): Promise<Leader | null> {
    argument.checkArguments("leader", LEADER_ARGUMENTS, arguments);
    const reply = await this.#caller.read(LOCK_MACHINE, encodeQuery({ kind: "leader", lock: this.#name }), options);
    const answer = decodeAnswer(reply.bytes);
    if (answer.kind !== "leader") throw unexpectedAnswerError("leader", answer.kind);
    return answer.leader;
  }

  async *observe(options: CallOptions = {}): AsyncGenerator<Leader | null, void, undefined> {
    argument.checkArguments("observe", OBSERVE_ARGUMENTS, arguments);
    const request = encodeWatch({ kind: "leader", lock: this.#name });
    let lastFingerprint = "";
    for await (const reply of this.#caller.watch(LOCK_MACHINE, () => request, { timeoutMs: 0, ...options })) {
      const event = decodeEvent(reply.bytes);
      if (event.kind !== "leader") throw unexpectedAnswerError("watch", event.kind);
      const { leader } = event;
      // After a reconnect the watch reports the current state again, even if nothing changed.
      // Another cluster may give the same token to another leader.
      const cluster = lineageOf(this.#caller).replacements;
      const fingerprint =
        leader === null
          ? "nobody"
          : `${cluster} ${leader.session} ${leader.token} ${leader.valueRevision} ${leader.endsAtMs}`;
      if (fingerprint !== lastFingerprint) yield leader;
      lastFingerprint = fingerprint;
    }
  }

  async #proclaim(held: HeldLock, ...values: Parameters<Leadership["proclaim"]>): Promise<void> {
    argument.checkArguments("proclaim", PROCLAIM_ARGUMENTS, values);
    const [value, options = {}] = values;
    held.assertHeld();
    const command = encodeCommand({ kind: "proclaim", claim: held.claim, token: held.token, value });
    const reply = await this.#caller.call(LOCK_MACHINE, command, options);
    const result = decodeResult(reply.bytes);
    if (result.kind !== "proclaimed") throw unexpectedAnswerError("proclaim", result.kind);
    if (result.proclaimed) return;
    // The lock knows any other cause by now.
    held.assertHeld();
    throw lostError(this.#name, held.token, { reason: "lock-revoked", why: "the log says that the term is over" });
  }
}
