import type { CallFrame, ClientFrame, Dial, ErrorFrame } from "@quorate/client";
import { LOCK_MACHINE, lockMachine } from "@quorate/lock";
import { machineNameOf } from "@quorate/machine";
import type { Observer } from "../../world/facts/observer.ts";

/**
 * Wraps a dialler so that observers see each request of a client before it is sent.
 *
 * @param client - the id of the client, or of the node that runs it.
 * @param tokenName - the name of the client's token. Empty if it has none.
 */
export function observedDial(
  dial: Dial,
  observer: Pick<Observer, "requestSent">,
  client: number,
  tokenName: string = "",
): Dial {
  return withFrameObserver(dial, (frame) => {
    if (frame.kind !== "call") return;
    const { session, number, machine, command, group } = frame;
    const isRenamed = tokenName !== "" && machineNameOf(machine) === LOCK_MACHINE;
    const expected = isRenamed ? withTokenName(command, tokenName) : command;
    observer.requestSent(client, session, number, machine, expected, group);
  });
}

/** Returns a lock command as the log must get it: the node writes the token's name into its requester (lock rule 13). */
function withTokenName(bytes: Uint8Array, tokenName: string): Uint8Array {
  const codec = lockMachine.codecs.command;
  const command = codec.decode(bytes);
  if (!("requester" in command) || command.requester === undefined) return bytes;
  return codec.encode({ ...command, requester: { ...command.requester, tokenName } });
}

/** Wraps a dialler so that `observe` is called with each copy of a call that a node refuses without asking the log. */
export function withRefusalObserver(dial: Dial, observe: (call: CallFrame, refusal: ErrorFrame) => void): Dial {
  return (endpoint, events) => {
    const calls = new Map<number, CallFrame>();
    const noteCall = (frame: ClientFrame): void => {
      if (frame.kind === "call") calls.set(frame.id, frame);
    };
    return withFrameObserver(dial, noteCall)(endpoint, {
      opened: (hello) => events.opened(hello),
      receiving: () => events.receiving?.(),
      received: (frame) => {
        const call = frame.kind === "reply" || frame.kind === "error" ? calls.get(frame.id) : undefined;
        if (call !== undefined) {
          calls.delete(call.id);
          if (frame.kind === "error" && frame.outcome === "not-applied" && !frame.settled) observe(call, frame);
        }
        events.received(frame);
      },
      closed: (end) => events.closed(end),
    });
  };
}

/** Wraps a dialler so that `observe` is called with each frame before it is sent. */
export function withFrameObserver(dial: Dial, observe: (frame: ClientFrame) => void): Dial {
  return (endpoint, events) => {
    const connection = dial(endpoint, events);
    return {
      send: (frame) => {
        observe(frame);
        connection.send(frame);
      },
      get queuedBytes() {
        return connection.queuedBytes;
      },
      close: () => connection.close(),
    };
  };
}
