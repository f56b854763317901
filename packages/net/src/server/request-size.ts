/**
 * Checks the size of a request before any part of the node decodes it. Clients of other releases and languages may
 * check nothing, and a command that exhausts the heap would do so again at each replay.
 *
 * The log limits the bytes of a command itself (`commandBytesMax`).
 */
import { countValues, QuorateError, tooManyValues, UNCOUNTED_BYTES_MAX, VALUES_MAX } from "@quorate/base";
import { CLIENT_LIMITS, type ClientFrame } from "@quorate/client";
import {
  COMMIT_ADDRESS,
  commitRequests,
  EFFECTS_MACHINE,
  effectsCommands,
  innerOfEffect,
  innerOfTransaction,
  RANGES_MACHINE,
  rangesCommands,
} from "@quorate/keyed";
import {
  decodeQueryWatch,
  EFFECT_BYTES_MAX,
  isIdempotentAddress,
  machineNameOf,
  plainCommandOf,
} from "@quorate/machine";

type FrameWithPayload = Extract<ClientFrame, { kind: "call" | "read" | "watch" | "node-request" }>;

/** Returns the error `TOO_LARGE`, or null if the node may decode the request. */
export function findSizeRefusal(frame: ClientFrame): QuorateError | null {
  switch (frame.kind) {
    case "call":
      return frame.command.length <= UNCOUNTED_BYTES_MAX ? null : checkLarge(frame, frame.command);
    case "read":
      return frame.query.length <= UNCOUNTED_BYTES_MAX ? null : checkLarge(frame, frame.query);
    case "watch":
      return checkLarge(frame, frame.request);
    case "node-request":
      return checkLarge(frame, frame.content);
    default:
      return null;
  }
}

function checkLarge(frame: FrameWithPayload, bytes: Uint8Array): QuorateError | null {
  if (bytes.length <= UNCOUNTED_BYTES_MAX) return null;
  const what = `The ${frame.kind} for "${frame.kind === "node-request" ? frame.topic : frame.machine}"`;
  const bytesMax = CLIENT_LIMITS.requestBytesMax;
  if (bytes.length > bytesMax && (frame.kind === "read" || frame.kind === "watch")) {
    const message = `${what} has ${bytes.length} bytes, and the limit is ${bytesMax}. Split it.`;
    return new QuorateError("TOO_LARGE", message, {
      outcome: "not-applied",
      detail: { bytes: bytes.length, bytesMax },
    });
  }
  let values = countValues(bytes);
  // Finding what it carries decodes the request.
  if (values <= VALUES_MAX) for (const carried of listCarried(frame)) values += countValues(carried);
  return values <= VALUES_MAX ? null : tooManyValues(what, values);
}

/** Returns the byte strings in a request that the node decodes in turn. A system machine is never their target. */
function listCarried(frame: FrameWithPayload): readonly Uint8Array[] {
  if (frame.kind === "watch") {
    const followed = decodeQueryWatch(frame.request);
    return followed === null ? [] : [followed.read];
  }
  if (frame.kind !== "call") return [];
  if (isIdempotentAddress(frame.machine)) return [plainCommandOf(frame.machine, frame.command)];
  try {
    return listInner(machineNameOf(frame.machine), frame.command).map(({ command }) => command);
  } catch (error) {
    // The log decodes the command in the same way, and tells the sender what is wrong.
    if (error instanceof TypeError || error instanceof SyntaxError) return [];
    throw error;
  }
}

function listInner(machine: string, command: Uint8Array): readonly { readonly command: Uint8Array }[] {
  if (machine === RANGES_MACHINE) return innerOfTransaction(rangesCommands.decode(command));
  // An effect that a room has sent is stored already, and a refusal would block its channel.
  if (machine === EFFECTS_MACHINE)
    return innerOfEffect(effectsCommands.decode(command)).filter((inner) => inner.command.length > EFFECT_BYTES_MAX);
  if (machine !== COMMIT_ADDRESS) return [];
  const request = commitRequests.decode(command);
  if (request.kind !== "commit") return [];
  return request.groups.flatMap(({ parts }) => parts.filter((part) => part.kind === "command"));
}
