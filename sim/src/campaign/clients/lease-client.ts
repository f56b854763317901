import { QuorateError } from "@quorate/base";
import { lock, type LockClient, LOCK_MACHINE, lockMachine } from "@quorate/lock";
import { type Caller, machineNameOf } from "@quorate/machine";
import type { SimulatedClient } from "../model/simulated-client.ts";

/** A lock client, and what the checks of its leases need to know about its commands. */
export interface LeaseClient {
  readonly locks: LockClient;
  /** Of each lock command that has ended, on the clock of the client. Infinity if it has failed. */
  readonly roundTripsMs: readonly number[];
}

/**
 * Creates the only lock client of `caller`.
 *
 * @param oldSecrets - the requests that meet nodes of an older release, so that their copies go without a requester.
 */
export function createLeaseClient(
  { process: { clock } }: SimulatedClient,
  caller: Caller,
  oldSecrets: ReadonlySet<string>,
  drawSecret?: () => string,
): LeaseClient {
  const roundTripsMs: number[] = [];
  const call: Caller["call"] = (machine, command, options) => {
    if (machineNameOf(machine) !== LOCK_MACHINE) return caller.call(machine, command, options);
    const sent = lockMachine.codecs.command.decode(command);
    if (sent.kind === "acquire" && sent.requester !== undefined && oldSecrets.has(sent.deadline!.secret))
      return Promise.reject(new QuorateError("NOT_ACTIVE", `${machine} is not in force`, { outcome: "not-applied" }));
    const sentMs = clock.nowMs();
    const reply = caller.call(machine, command, options);
    reply.then(
      () => roundTripsMs.push(clock.nowMs() - sentMs),
      () => roundTripsMs.push(Infinity),
    );
    return reply;
  };
  const watched: Caller = {
    call,
    read: caller.read.bind(caller),
    watch: caller.watch.bind(caller),
    settle: caller.settle.bind(caller),
    session: caller.session.bind(caller),
  };
  return { locks: lock(watched, clock, { drawSecret }), roundTripsMs };
}
