/**
 * Lets the program that embeds a node read a reducer's state from the node's own replica.
 *
 * Invariants:
 * - A `LocalState` exists only after a barrier, so it never shows an initial state that is outdated, or a replay.
 * - It keeps no state of its own. Each read asks `AppliedState`, which refuses a state that is torn or known to be wrong.
 * - Listeners run after the replica's turn, and their errors never reach it.
 */
import { argument, type Clock, describeThrown, hasCode, QuorateError } from "@quorate/base";
import { limitWait, retryWithin } from "@quorate/client";
import type { GroupReplica, Replica } from "@quorate/log";
import {
  CALL_OPTIONS,
  type CallOptions,
  type ExtendedDefinition,
  type LocalReducer,
  machinesOf,
  machineStopped,
} from "@quorate/machine";
import { probeRead } from "@quorate/net";

/** The state of a reducer on the node in this process. */
export interface LocalState<State> {
  /**
   * The state after the last entry that this node has applied. It is frozen, and only its typed arrays are copied.
   * It may lack recent writes, and on a node that is cut off, any number of them.
   *
   * @throws QuorateError `TOO_STALE` while the node repairs its state or is not a member; the reason if it has halted or
   * failed; `MACHINE_STOPPED` while the machine is stopped; `CLOSED` after `close`.
   */
  readonly state: State;
  /** Waits until `state` has all writes that were acknowledged before. A read after it is linearizable. */
  barrier(options?: CallOptions): Promise<void>;
  /**
   * Calls `listener` soon with the present state, and then with the newest one after changes. Returns a function that
   * ends the subscription. If a callback throws or rejects, the node reports that to its `onError`, and continues.
   *
   * @param onUnreadable - called when `state` begins to throw, and again if the machine is then stopped. If the node recovers, `listener` is called again.
   */
  subscribe(listener: (state: State) => unknown, onUnreadable?: (error: QuorateError) => unknown): () => void;
}

export interface LocalNode {
  readonly clock: Clock;
  /** The replica of the main group. */
  readonly replica: Replica;
  readonly machines: readonly ExtendedDefinition[];
  readonly onError: (error: QuorateError) => void;
}

const BARRIER_ARGUMENTS = { options: argument.options(CALL_OPTIONS) };
const LOCAL_ARGUMENTS = {
  machine: (value: unknown): string =>
    typeof (value as { readonly name?: unknown } | null)?.name === "string" ? "" : "the result of fromReducer",
  ...BARRIER_ARGUMENTS,
};
const SUBSCRIBE_ARGUMENTS = { listener: argument.callback, onUnreadable: argument.optional(argument.callback) };

/** These stand in for a state in what a subscriber was last told. */
const NOTHING = Symbol("nothing");
const UNREADABLE = Symbol("unreadable");
const STOPPED = Symbol("stopped");

/** See `EmbeddedNode.local`. */
export async function openLocalState<State>(
  node: LocalNode,
  ...values: [machine: { readonly name: string }, options?: CallOptions | undefined]
): Promise<LocalState<State>> {
  argument.checkArguments("local", LOCAL_ARGUMENTS, values);
  const [machine, options] = values;
  const { name } = machine;
  const own = node.machines.find((each) => each.name === name);
  if (own === undefined) {
    const message = `local: this node has no machine "${name}". Pass it to createNode in machines`;
    throw new QuorateError("UNKNOWN_MACHINE", message, { outcome: "not-applied", detail: { machine: name } });
  }
  if (own.positions !== undefined) {
    const message = `local: machine "${name}" is keyed, so its rooms may be on other nodes. Read them through node.keyed(…)`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine: name } });
  }
  if (own.reducer === undefined) throw notAReducer(name);
  const local = new ReducerReader<State>(node, name);
  await local.barrier(options);
  return local;
}

class ReducerReader<State> implements LocalState<State> {
  readonly #node: LocalNode;
  readonly #replica: GroupReplica;
  readonly #name: string;

  constructor(node: LocalNode, name: string) {
    this.#node = node;
    this.#replica = node.replica as GroupReplica;
    this.#name = name;
  }

  get state(): State {
    return this.#require().shareState();
  }

  async barrier(options: CallOptions = {}): Promise<void> {
    argument.checkArguments("barrier", BARRIER_ARGUMENTS, arguments);
    const { clock } = this.#node;
    const tooLate = (code: "DEADLINE" | "ABORTED", why: string): QuorateError => {
      const advice = code === "DEADLINE" ? ". Check that this node reaches a majority, or allow more time" : "";
      const message = `the wait for the present state of "${this.#name}" has ended: ${why}${advice}`;
      return new QuorateError(code, message, { outcome: "not-applied", detail: { machine: this.#name } });
    };
    await retryWithin(
      clock,
      options,
      ({ timeoutMs, signal }) => limitWait(clock, timeoutMs, signal, this.#catchUp(), tooLate),
      (error) => !hasCode(error, "ABORTED", "BAD_OPTION", "MACHINE_STOPPED") && this.#replica.failure === null,
    );
  }

  subscribe(listener: (state: State) => unknown, onUnreadable?: (error: QuorateError) => unknown): () => void {
    argument.checkArguments("subscribe", SUBSCRIBE_ARGUMENTS, arguments);
    let told: unknown = NOTHING;
    return this.#replica.applied.listen(() => {
      const found = this.#find();
      const identity = identify(found);
      if (Object.is(identity, told)) return;
      // The machine is still stopped while this replica fetches the keeper's snapshot.
      if (identity === UNREADABLE && told === STOPPED) return;
      told = identity;
      void this.#guard(() => (found instanceof QuorateError ? onUnreadable?.(found) : listener(found.shareState())));
    });
  }

  async #catchUp(): Promise<void> {
    const refusal = await new Promise<QuorateError | null>((resolve) => probeRead(this.#replica, resolve));
    if (refusal === null) return void this.#require();
    // A halted or removed replica refuses reads with `NO_LEADER`, which would hide the reason.
    const found = this.#replica.applied.find();
    throw found instanceof QuorateError ? found : refusal;
  }

  #require(): LocalReducer<State> {
    const found = this.#find();
    if (found instanceof QuorateError) throw found;
    return found;
  }

  #find(): LocalReducer<State> | QuorateError {
    const composite = this.#replica.applied.find(this.#name);
    if (composite instanceof QuorateError) return composite;
    const stop = composite.stops?.find(this.#name) ?? null;
    if (stop !== null) return machineStopped(stop);
    if (composite.stops?.doubted.includes(this.#name) === true) return doubted(this.#name);
    const machine: object | undefined = machinesOf(composite).find(this.#name)?.machine;
    if (machine === undefined) return notActive(this.#name);
    return "shareState" in machine ? (machine as LocalReducer<State>) : notAReducer(this.#name);
  }

  async #guard(callback: () => unknown): Promise<void> {
    try {
      await callback();
    } catch (thrown) {
      const message = `a subscriber of "${this.#name}" threw an error: ${describeThrown(thrown)}. It stays subscribed, and the node continues. Correct the function that subscribe gets`;
      this.#node.onError(
        new QuorateError("BAD_OPTION", message, {
          outcome: "not-applied",
          detail: { machine: this.#name },
          cause: thrown,
        }),
      );
    }
  }
}

function identify(found: LocalReducer<unknown> | QuorateError): unknown {
  if (!(found instanceof QuorateError)) return found.stateIdentity;
  return found.code === "MACHINE_STOPPED" ? STOPPED : UNREADABLE;
}

function doubted(machine: string): QuorateError {
  const message = `the local state of machine "${machine}" cannot be read, because it differs from that of another node. Try again`;
  return new QuorateError("TOO_STALE", message, { outcome: "not-applied", detail: { machine } });
}

function notAReducer(machine: string): QuorateError {
  const message = `local: machine "${machine}" was not made by fromReducer of this release, so its state cannot be shared. Use node.machine(…).read`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine } });
}

export function notActive(machine: string): QuorateError {
  const message = `machine "${machine}" is not in force yet. Start all voters with it, and if upgrades are manual, run "quorate upgrade activate"`;
  return new QuorateError("NOT_ACTIVE", message, { outcome: "not-applied", detail: { machine } });
}
