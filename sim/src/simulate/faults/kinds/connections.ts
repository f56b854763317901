/** The faults of one TCP connection. Kills, power cuts, pauses and partitions reach connections through their processes. */
import { showTimeSpan } from "../../../world/facts/show-time-span.ts";
import type { AimedFault } from "../../options.ts";
import { COUNTED_IF_USED, COUNTED_OF_HOSTS } from "../../story/story.ts";
import type { Kinds } from "./kind.ts";
import { drawLogUniform, drawOutageMs } from "./lengths.ts";

export const CONNECTIONS: Kinds<
  "connection-refused" | "connection-reset" | "half-open" | "late-bytes" | "split-bytes"
> = {
  "connection-refused": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["loss"],
      family: "connection",
      before: ["connect"],
      share: 1,
      drawMs: () => 0,
      strike({ peer, tell, reset }) {
        tell(COUNTED_IF_USED.connectionsRefused, `has its connection to ${peer} refused`);
        reset();
      },
    },
  },
  "connection-reset": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["loss"],
      family: "connection",
      before: ["write"],
      share: 1,
      drawMs: () => 0,
      strike({ peer, topic, size, tell, deliver, reset }, fault) {
        const arriving = countArrivingBytes(fault, size);
        const when = arriving === 0 ? ", which loses" : arriving === size ? " right after" : " in the middle of";
        tell(COUNTED_IF_USED.connectionsReset, `has its connection to ${peer} reset${when} ${topic}`);
        if (arriving > 0) deliver(0, 0, arriving);
        reset();
      },
    },
  },
  "half-open": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["loss"],
      family: "connection",
      before: ["write"],
      // It stalls its connection for long.
      share: 0.3,
      drawMs: drawOutageMs,
      strike({ peer, topic, tell, deliver, forget }, { ms }) {
        tell(
          COUNTED_IF_USED.connectionsHalfOpen,
          `loses ${topic} and its connection, which stays half open at ${peer}`,
        );
        forget(ms);
        deliver(0);
      },
    },
  },
  "late-bytes": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["slow-link"],
      family: "connection",
      before: ["connect", "write"],
      share: 1,
      // Some outlast the usual time limits of requests, which are unknown because their timers have never fired.
      drawMs: (random, usual) => (random.fraction() < 0.75 ? usual.delayMs() : drawLogUniform(random, 500, 12_000)),
      strike({ peer, topic, tell, deliver }, { ms }) {
        tell(COUNTED_OF_HOSTS.messagesDelayed, `has ${topic} to ${peer} delayed by ${showTimeSpan(ms)}`);
        deliver(ms);
      },
    },
  },
  "split-bytes": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["slow-link"],
      family: "connection",
      before: ["write"],
      share: 3,
      drawMs: (random) => drawLogUniform(random, 1, 40),
      strike({ peer, topic, size, tell, deliver }, fault) {
        if (size < 2) return deliver(fault.ms);
        const cut = findCut(fault, size);
        tell(
          COUNTED_IF_USED.writesSplit,
          `has ${topic} reach ${peer} in two chunks, of ${cut} and ${size - cut} bytes`,
        );
        deliver(0, 0, cut);
        deliver(fault.ms, cut);
      },
    },
  },
};

/** Half of the cuts fall into this many bytes at the end, where a short body follows its headers. */
const TAIL_BYTES = 24;

/** From 1 to `size - 1`, or 0 for a single byte. */
function findCut({ choice }: AimedFault, size: number): number {
  if (size < 2) return 0;
  const isInTail = (choice >> 3) % 2 === 0;
  return size - 1 - ((choice >> 4) % Math.min(size - 1, isInTail ? TAIL_BYTES : size));
}

function countArrivingBytes(fault: AimedFault, size: number): number {
  return [0, 0, findCut(fault, size), size][(fault.choice >> 1) % 4]!;
}
