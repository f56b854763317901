import type { AppCode } from "../runtime/contract.ts";
import type { StartRunner } from "./messages.ts";
import { runTasks } from "./run-tasks.ts";

/** Runs the code in this process, where nothing can stop it. It is for code that is no text, in tests. */
export function inProcessRunners(load: (code: string) => AppCode): StartRunner {
  return (_limits, listener, clock) => {
    const receive = runTasks({
      load,
      write: (frame) => listener.received(frame),
      nowMs: () => clock.nowMs(),
      enter: (_place, _key, _dateMs, work) => work(),
    });
    let isClosed = false;
    return {
      send: (frame) => clock.endOfTurn(() => (isClosed ? undefined : receive(frame))),
      close: () => void (isClosed = true),
    };
  };
}
