import { hasCode, type QuorateError } from "@quorate/base";
import { type Caller, stoppedAddress } from "@quorate/machine";

/**
 * Returns a caller for operators, whose reads also get the state of a stopped machine. Without the rights of an admin,
 * they fail with `MACHINE_STOPPED`, as all others do.
 *
 * @param onStopped - called with that error for each read that has gone around it.
 */
export function readingStopped(caller: Caller, onStopped: (error: QuorateError) => void): Caller {
  return {
    call: (machine, command, options) => caller.call(machine, command, options),
    watch: (machine, request, options) => caller.watch(machine, request, options),
    settle: (request, options) => caller.settle(request, options),
    session: (options) => caller.session(options),
    async read(machine, query, options) {
      try {
        return await caller.read(machine, query, options);
      } catch (stop) {
        if (!hasCode(stop, "MACHINE_STOPPED")) throw stop;
        const reply = await caller.read(stoppedAddress(machine), query, options).catch((error: unknown) => {
          throw hasCode(error, "DENIED") ? stop : error;
        });
        onStopped(stop as QuorateError);
        return reply;
      }
    },
  };
}
