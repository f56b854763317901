import { TraceRecorder } from "../../search/trace-recorder.ts";
import type { Trace, TraceEvent, TraceKind } from "../../search/trace/trace.ts";
import type { RunResult } from "../../world/run-result.ts";
import { TrafficRecorder } from "../processes/traffic-recorder.ts";
import type { Clues } from "../story/clues.ts";
import type { Story, StoryEvent } from "../story/story.ts";
import { recordConnections } from "../story/wire/connection-recorder.ts";
import type { UserClient } from "../clients/user-client.ts";

/** Records the trace of a run, with the calls and faults of its story in the lanes of the user's clients. */
export class StoryRecorder extends TraceRecorder {
  #clients: readonly UserClient[] = [];
  readonly #clues: Clues;

  constructor(clues: Clues) {
    super();
    this.#clues = clues;
  }

  follow(story: Story, clients: readonly UserClient[]): void {
    const ids = new Map<StoryEvent, number>();
    this.#clients = clients;
    story.clues = this.#clues;
    story.traffic = new TrafficRecorder(
      story,
      (name) => this.#laneOf(name)!,
      (...event) => this.add(...event),
    );
    story.connections = recordConnections(
      story,
      (name) => this.#laneOf(name),
      (...event) => this.add(...event),
    );
    story.output.onLine = (who, text) => this.add("role", this.#laneOf(who)!, { text: `prints ${text}` });
    story.onEvent = (event) => {
      const { kind, who, what, line, result } = event;
      const lane = this.#laneOf(who);
      if (lane === undefined || kind === "left-out" || kind === "traffic" || kind === "draw") return;
      const text = result ?? (line === "" ? what : `${what} (${line})`);
      if (kind !== "call") return this.add("role", lane, { text });
      if (result === undefined) ids.set(event, ids.size + 1);
      this.add(result === undefined ? "call" : "answer", lane, { id: ids.get(event) ?? 0, what: "call", text });
    };
  }

  /** Clients and faults get the names that the report has. */
  traceOf({ violation, faultLines }: Pick<RunResult, "violation" | "faultLines">): Trace {
    const { lanes, events, droppedEvents } = this.trace(violation, faultLines!);
    const nameOf = (id: number): string =>
      this.#clients.find(({ machine }) => machine.address === id)?.name ?? "simulator";
    return {
      lanes: lanes.map((lane) => (lane.kind === "node" ? lane : { ...lane, name: nameOf(lane.id) })),
      events,
      droppedEvents,
    };
  }

  /** All lives of a process share the lane of its first. */
  protected override add(kind: TraceKind, lane: number, fields: Partial<TraceEvent>): void {
    const merge = (id: number): number =>
      this.#laneOf(this.#clients.find(({ machine }) => machine.address === id)?.name) ?? id;
    super.add(kind, merge(lane), { ...fields, peer: merge(fields.peer ?? 0) });
  }

  protected override nameOf(id: number): string {
    return this.#clients.find(({ machine }) => machine.address === id)?.name ?? super.nameOf(id);
  }

  #laneOf(who: string | undefined): number | undefined {
    return this.#clients.find(({ name }) => name === who)?.machine.address;
  }
}
