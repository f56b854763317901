import { RANGES_ADDRESS, type RangesCommand, rangesCommands } from "@quorate/keyed";
import { decodeBatch } from "@quorate/machine";
import type { Packet } from "../../../world/traffic.ts";
import type { TwoSites } from "../standby/two-sites.ts";

/** The standby gets nothing more of a group. */
export interface Cut {
  /** Null until the cut has begun. */
  readonly group: number | null;
  end(): void;
}

/** Cuts a group off now, or the first group that proposes a step of this kind, just before that step. */
export function cutFromStandby({ world, east, west }: TwoSites, at: number | RangesCommand["kind"]): Cut {
  let group = typeof at === "number" ? at : null;
  const dropping = world.drop((packet) => {
    if (packet.kind !== "peer" || !east.some((node) => node === packet.from)) return false;
    if (!west.some((node) => node === packet.to)) return false;
    if (group === null && listSteps(packet).some((kind) => kind === at)) group = packet.group;
    return packet.group === group;
  });
  return {
    get group() {
      return group;
    },
    end: () => dropping.end(),
  };
}

function listSteps({ message }: Extract<Packet, { kind: "peer" }>): readonly RangesCommand["kind"][] {
  return (message.kind === "accept" ? message.entries : [])
    .flatMap(({ kind, bytes }) => (kind === "batch" ? decodeBatch(bytes).commands : []))
    .flatMap(({ machine, command }) => (machine === RANGES_ADDRESS ? rangesCommands.decode(command).kind : []));
}
