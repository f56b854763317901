/** The faults of the network between processes. */
import { showTimeSpan } from "../../../world/facts/show-time-span.ts";
import type { AimedFault } from "../../options.ts";
import { COUNTED_OF_HOSTS } from "../../story/story.ts";
import type { Pair } from "../links.ts";
import type { Kinds, ProcessHit } from "./kind.ts";
import { drawOutageMs } from "./lengths.ts";

export const MESSAGES: Kinds<
  "lost-message" | "late-message" | "duplicate" | "isolation" | "split" | "one-way" | "congestion"
> = {
  "lost-message": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["loss"],
      family: "message",
      drawMs: () => 0,
      strike({ text, tell, drop }) {
        tell(COUNTED_OF_HOSTS.messagesLost, `loses its message ${text}`);
        drop();
      },
    },
  },
  "late-message": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["slow-link"],
      family: "message",
      drawMs: (_random, usual) => usual.delayMs(),
      strike({ text, tell, deliverLate }, { ms }) {
        tell(COUNTED_OF_HOSTS.messagesDelayed, `has ${text} delayed by ${ms} ms`);
        deliverLate(ms);
      },
    },
  },
  duplicate: {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["duplicate"],
      family: "message",
      drawMs: (random, usual) => (random.fraction() < 0.4 ? 0 : usual.delayMs()),
      strike({ text, tell, deliver, deliverLate }, { ms }) {
        tell(COUNTED_OF_HOSTS.messagesDuplicated, `has ${text} delivered twice${ms === 0 ? "" : `, ${ms} ms apart`}`);
        deliver();
        deliverLate(ms);
      },
    },
  },
  isolation: {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["isolate"],
      family: "partition",
      drawMs: drawOutageMs,
      strike({ hosts, host, others, tell }, fault) {
        if (others.length === 0) return;
        tell(`is cut off from ${others.join(", ")} for ${showTimeSpan(fault.ms)}`);
        hosts.partition(bothWays([host.name], others), fault.ms, healsOthers(fault));
      },
    },
  },
  split: {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["split"],
      family: "partition",
      drawMs: drawOutageMs,
      strike({ hosts, host, others, random, tell }, fault) {
        if (others.length === 0) return;
        const far = random.some(others);
        const near = others.filter((name) => !far.includes(name));
        // Otherwise the partition is partial: the near processes reach both sides.
        const side = random.fraction() < 0.7 ? near : [];
        const company = side.length === 0 ? "" : `, together with ${side.join(", ")},`;
        tell(`is cut off from ${far.join(", ")}${company} for ${showTimeSpan(fault.ms)}`);
        hosts.partition(bothWays([host.name, ...side], far), fault.ms, healsOthers(fault));
      },
    },
  },
  "one-way": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["one-way"],
      family: "partition",
      drawMs: drawOutageMs,
      strike(hit, fault) {
        if (hit.others.length === 0) return;
        const { pairs, text } = drawDirection(hit);
        hit.tell(`loses ${text} for ${showTimeSpan(fault.ms)}`);
        hit.hosts.partition(pairs, fault.ms, healsOthers(fault));
      },
    },
  },
  congestion: {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["slow-link"],
      family: "stall",
      drawMs: drawOutageMs,
      strike(hit, { ms }) {
        if (hit.others.length === 0) return;
        const { pairs, text } = drawDirection(hit);
        hit.tell(`has ${text} held up for ${showTimeSpan(ms)}`);
        hit.hosts.congest(pairs, ms);
      },
    },
  },
};

/** Whether a partition ends the earlier ones. */
function healsOthers({ choice }: AimedFault): boolean {
  return choice % 2 === 1;
}

function drawDirection({ host, others, random }: ProcessHit): { pairs: Pair[]; text: string } {
  const far = random.fraction() < 0.5 ? others : random.some(others);
  const isOutgoing = random.fraction() < 0.5;
  const pairs = isOutgoing ? oneWay([host.name], far) : oneWay(far, [host.name]);
  return { pairs, text: `its messages ${isOutgoing ? "to" : "from"} ${far.join(", ")}` };
}

function oneWay(senders: readonly string[], receivers: readonly string[]): Pair[] {
  return senders.flatMap((from) => receivers.map((to): Pair => [from, to]));
}

function bothWays(one: readonly string[], other: readonly string[]): Pair[] {
  return [...oneWay(one, other), ...oneWay(other, one)];
}
