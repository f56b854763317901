import { SESSION_MACHINE } from "@quorate/machine";
import type { ReceivedMessage } from "../codec/index.ts";
import { CloseCode, type HandshakeRefusal } from "../handshake.ts";

/**
 * The oldest release from which a rolling upgrade works, and the highest log version that it supports.
 *
 * Safety depends on this refusal too. A removed candidate of a release before 0.4.0 could use a promise that its voter
 * has lost, and overwrite a chosen entry (rule 5).
 */
const OLDEST_PEER = { release: "0.9.0", logVersion: 11 };

/**
 * Returns a refusal unless a peer's first frame shows a release that this one can work with. An announcement has the
 * versions that the program supports, so a new node with an old log passes. The first release announces nothing.
 */
export function checkRelease(node: number, greeting: readonly ReceivedMessage[]): HandshakeRefusal | null {
  const { release, logVersion } = OLDEST_PEER;
  const machines = greeting.flatMap(({ message }) => (message.kind === "announcement" ? message.machines : []));
  if (machines.some(({ name, versionMax }) => name === SESSION_MACHINE && versionMax >= logVersion)) return null;
  // The reason of a WebSocket close has at most 123 bytes, and the old node shows it too.
  const reason = `node ${node} is older than ${release}: upgrade all nodes to ${release} first, or stop them all and start them with the new release`;
  return { code: CloseCode.wrongVersion, reason, counter: "refused-wrong-version" };
}
