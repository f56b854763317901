import type { Caller, CallOptions } from "@quorate/machine";

/** Where the state machine of one key runs. */
export interface KeyLocation {
  /** The group that owns the key. */
  readonly group: number;
  /**
   * The node that leads this group, as the connected nodes have last reported; 0 if none is known,
   * for example during an election.
   */
  readonly leader: number;
}

/** Returns callers for keyed machines, whose keys are distributed over many groups. */
export interface GroupCallers {
  /**
   * Returns a caller for one key. It sends each request to the group that owns the key.
   *
   * @param machine - the name of the keyed machine.
   * @param options - `endsWithClient`: whether the machine must be notified when this client ends.
   * If so, the client renews its session in the group until it closes. The default is false: the
   * session ends a few minutes after the last call.
   */
  callerOf(machine: string, key: string, options?: { readonly endsWithClient?: boolean }): Caller;
  /**
   * Returns one caller for each group that has keys of `machine`.
   *
   * @throws QuorateError `UNKNOWN_MACHINE` if the cluster does not have the machine.
   */
  callersOf(machine: string, options?: CallOptions): Promise<readonly Caller[]>;
  /**
   * Returns where the state machine of one key runs.
   *
   * @throws QuorateError `UNKNOWN_MACHINE` if the cluster does not have the machine.
   */
  locate(machine: string, key: string, options?: CallOptions): Promise<KeyLocation>;
}
