import { Knob } from "@quorate/base";
import { channelNameOf, type NextQuery, type TargetSpan } from "@quorate/keyed";

/** A lane with this many channels takes no more. */
const LANE_CHANNELS_MAX = new Knob("effects.laneChannelsMax", 128);

/** What a channel waits for: the rooms of one range, or one of the lanes of `waitingLaneOf`. */
export type Lane = TargetSpan | string;

/** The channels that are being delivered. Each lane has a limit of its own, so a slow one holds up no other (rule 53). */
export class Lanes {
  /** By channel. `first` is the id of its first effect. */
  readonly #busy = new Map<string, { readonly first: number; readonly lane: Lane; readonly name: string }>();

  has(channel: string): boolean {
    return this.#busy.has(channel);
  }

  /** The channel leaves the lane in which it was. */
  enter(first: { readonly channel: string; readonly id: number }, lane: Lane): void {
    const name = typeof lane === "string" ? lane : `${lane.machine}@${lane.from}@${lane.end}`;
    this.#busy.set(channelNameOf(first), { first: first.id, lane, name });
  }

  leave(channel: string): void {
    this.#busy.delete(channel);
  }

  /** What the next look must leave out. */
  exclusions(): Pick<NextQuery, "busy" | "fullSpans" | "fullLanes"> {
    const exclusions = { busy: [] as number[], fullSpans: [] as TargetSpan[], fullLanes: [] as string[] };
    const counts = new Map<string, number>();
    for (const { first, lane, name } of this.#busy.values()) {
      const count = (counts.get(name) ?? 0) + 1;
      counts.set(name, count);
      exclusions.busy.push(first);
      if (count !== LANE_CHANNELS_MAX.value) continue;
      if (typeof lane === "string") exclusions.fullLanes.push(lane);
      else exclusions.fullSpans.push(lane);
    }
    return exclusions;
  }
}
