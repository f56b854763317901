import { SESSION_MACHINE } from "@quorate/machine";
import type { ReceivedMessage } from "../codec/index.ts";
import { CloseCode, type HandshakeRefusal } from "../handshake.ts";

/** The oldest release from which a rolling upgrade works, and the highest log version that it supports. */
const OLDEST_PEER = { release: "0.8.0", logVersion: 10 };

/**
 * Returns a refusal if the sender runs a release that this one cannot work with. An announcement has the versions that
 * the program supports, so a new node with an old log passes.
 */
export function checkRelease(messages: readonly ReceivedMessage[]): HandshakeRefusal | null {
  const { release, logVersion } = OLDEST_PEER;
  for (const { from, message } of messages) {
    if (message.kind !== "announcement") continue;
    if (!message.machines.some(({ name, versionMax }) => name === SESSION_MACHINE && versionMax < logVersion)) continue;
    // The reason of a WebSocket close has at most 123 bytes, and the old node shows it too.
    const reason = `node ${from.node} is older than ${release}: upgrade all nodes to ${release} first, or stop them all and start them with the new release`;
    return { code: CloseCode.wrongVersion, reason, counter: "refused-wrong-version" };
  }
  return null;
}
