/** The faults that hit one client, or that it causes. Aimed faults and scripts both use these. */
import { QuorateError } from "@quorate/base";
import { isUrgent, SESSION_MACHINE } from "@quorate/machine";
import { showTimeSpan } from "../../world/facts/show-time-span.ts";
import { cutOffNode, killNode, pauseProcess } from "../../faults/effects.ts";
import type { Cause } from "../../faults/ledger.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import type { Stage } from "./stage.ts";
import { COUNTED, COUNTED_IF_USED } from "../story/story.ts";
import type { Invoke } from "../story/watched-calls.ts";

/** A request that is lost for longer gets through, so that a call without a time limit ends too. */
const LOSS_MS_MAX = 12_000;
/** Time for the caller to read whether its write has arrived. */
const LATE_MS = 80;
export const TOO_BUSY = "The simulated cluster is too busy for this call.";

export class ClientFaults {
  readonly #stage: Stage;
  readonly #client: ClientMachine;
  readonly #line: string;
  readonly #when: string;
  readonly #cause: Cause;

  /** `when` and `line` name the step of the client at which the fault strikes. */
  constructor(stage: Stage, client: ClientMachine, when: string, line: string, cause: Cause = "aimed") {
    this.#cause = cause;
    this.#stage = stage;
    this.#client = client;
    this.#when = when === "" ? "" : ` ${when}`;
    this.#line = line;
  }

  pause(ms: number): void {
    const resume = pauseProcess(this.#stage.cluster, this.#client);
    this.#tell("pause", `is paused for ${showTimeSpan(ms)}${this.#when}`);
    this.#endAfter(ms, () => {
      resume();
      this.#stage.story.add("note", this.#client.name!, "goes on").isNotable = true;
    });
  }

  /** Pauses for `ms` at most. The arguments in between are those of `StepWaits.wait`. */
  pauseForOthers(ms: number, steps: number, place: string | null, onEarlyEnd: (savedMs: number) => void): void {
    const { cluster, story, waits } = this.#stage;
    const resume = pauseProcess(cluster, this.#client);
    const endMs = cluster.world.nowMs + ms;
    this.#tell("pause", `is paused${this.#when}`);
    const cancel = waits.wait(steps, place, () => {
      onEarlyEnd(endMs - cluster.world.nowMs);
      end();
    });
    const end = this.#endAfter(ms, () => {
      cancel();
      resume();
      story.add("note", this.#client.name!, "goes on").isNotable = true;
    });
  }

  kill(downMs: number = 1): void {
    this.#tell("kill", `is killed${this.#when}`);
    this.#client.replace?.(downMs);
  }

  /** The client misses changes for `ms`, and then finds them gone from the history. */
  compactBehind(ms: number, how: "pause" | "disconnect"): void {
    const { cluster, history } = this.#stage;
    this.#tell("compaction", `is ${how === "pause" ? "paused" : "cut off"} for ${showTimeSpan(ms)}${this.#when}`);
    const undo = how === "pause" ? pauseProcess(cluster, this.#client) : cluster.world.isolate(this.#client);
    // An open connection would deliver the missed changes afterwards.
    if (how === "disconnect") cluster.world.resetConnections(this.#client);
    const end = this.#endAfter(ms + LOSS_MS_MAX, undo);
    cluster.time.after(ms, () => void history.compactKeys().then(end, cluster.time.onError));
  }

  /** The node still relays writes, but its reads and watches see no change for `ms`. */
  holdBack(node: VirtualNode, ms: number, servesClient: boolean = true): void {
    const { cluster, story } = this.#stage;
    const role = servesClient ? `, which serves ${this.#client.name},` : "";
    this.#tellOfCluster("lagging-node", `node ${node.id}${role} lags for ${showTimeSpan(ms)}`);
    story.count(COUNTED_IF_USED.lags);
    const held = cluster.world.hold(
      (packet) => packet.kind === "peer" && packet.to === node && node.replica(packet.group)?.state().role !== "leader",
    );
    this.#endAfter(ms, () => held.end());
  }

  /** The rest of the client goes on meanwhile, so the result may be outdated when it arrives. */
  async delayResult(invoke: Invoke, ms: number): Promise<unknown> {
    this.#tell("slow-read", `gets the result of its read ${showTimeSpan(ms)} late`);
    const result = await invoke();
    await new Promise<void>((resolve) => this.#client.process.clock.after(ms, resolve));
    return result;
  }

  /** Discards the first run of the function of `transact`, as a conflict does. */
  async rerun(invoke: Invoke, [run, ...rest]: readonly unknown[]): Promise<unknown> {
    const conflict = new Error("The simulator has discarded this run of the transaction.");
    const discarded = async (tx: unknown): Promise<never> => {
      await (run as (tx: unknown) => unknown)(tx);
      throw conflict;
    };
    this.#tell("conflict", "has a conflict, so its transaction runs again");
    try {
      // An idempotency key may have a result already.
      return await invoke([discarded, ...rest]);
    } catch (error) {
      if (error !== conflict) throw error;
    }
    this.#stage.story.count(COUNTED_IF_USED.reruns);
    return invoke();
  }

  offsetClock(ms: number): void {
    this.#tell("wall-jump", `starts with a clock that is ${showTimeSpan(Math.abs(ms))} ${ms < 0 ? "behind" : "ahead"}`);
    this.#stage.story.count(COUNTED_IF_USED.clockOffsets);
    this.#client.process.clocks.jumpWallClock(ms);
  }

  disconnect(ms: number): void {
    this.#tell("isolate", `is cut off for ${showTimeSpan(ms)}${this.#when}`);
    this.#endAfter(ms, this.#stage.cluster.world.isolate(this.#client));
  }

  shiftClock(ms: number): void {
    this.#tell("wall-jump", `gets its clock set ${showTimeSpan(Math.abs(ms))} ${ms < 0 ? "back" : "ahead"}`);
    this.#stage.story.count(COUNTED.dateJumps);
    this.#client.process.clocks.jumpWallClock(ms);
  }

  /**
   * Withholds the client's next write, or the replies to it, from all its copies. Returns the function that ends this.
   *
   * @param skipped - the number of writes that pass first.
   */
  lose(part: "request" | "reply", skipped: number = 0, onLoss?: () => void): () => void {
    const writes: string[] = [];
    const copies = new Set<string>();
    let end = (): void => interception.end();
    const interception = this.#stage.cluster.world.hold((packet) => {
      if (packet.kind === "reply")
        return (
          packet.to === this.#client && "id" in packet.frame && copies.has(`${packet.from.address} ${packet.frame.id}`)
        );
      if (packet.kind !== "request" || packet.from !== this.#client) return false;
      const { frame, to } = packet;
      if (frame.kind !== "call" || isUrgent(frame.machine, frame.command) || frame.machine === SESSION_MACHINE)
        return false;
      const write = `${frame.group} ${frame.session} ${frame.number}`;
      if (!writes.includes(write)) writes.push(write);
      if (write !== writes[skipped]) return false;
      if (copies.size === 0) {
        if (this.#cause === "aimed" && this.#stage.load.isClosed) return false;
        this.#tell(
          `lost-${part}`,
          part === "reply" ? "gets no reply to its request, which has arrived" : "loses its request on the way",
        );
        end = this.#endAfter(LOSS_MS_MAX, end);
        onLoss?.();
      }
      copies.add(`${to.address} ${frame.id}`);
      return part === "request";
    });
    return () => end();
  }

  /** Holds up all writes of the client, but no read, as a slow log does. Returns the function that lets them arrive soon. */
  delayWrites(): () => void {
    const { world } = this.#stage.cluster;
    const held = world.hold(
      (packet) => packet.kind === "request" && packet.from === this.#client && packet.frame.kind === "call",
    );
    const end = this.#endAfter(LOSS_MS_MAX, () => held.end());
    this.#tell("lost-request", "has its writes delayed until after their time limit");
    return () => world.time.after(LATE_MS, end);
  }

  delayEffects(ms: number): void {
    const { cluster, story } = this.#stage;
    this.#tellOfCluster("late-step", `effects and jobs from rooms are delivered ${showTimeSpan(ms)} late`);
    story.count(COUNTED_IF_USED.lateEffects);
    this.#endAfter(ms, cluster.stepTraps.delay("effects deliver", Infinity, ms));
  }

  /** Throws what a busy cluster may answer to any call. */
  refuse(): never {
    this.#tell("overload", "finds the cluster overloaded");
    throw new QuorateError("OVERLOADED", TOO_BUSY, { outcome: "not-applied" });
  }

  killNode(node: VirtualNode, ms: number): void {
    this.#tellOfCluster("kill", `node ${node.id} is killed, and restarts after ${showTimeSpan(ms)}`);
    this.#endAfter(ms, killNode(node));
  }

  /** Clients still reach it. */
  cutOffNode(node: VirtualNode, ms: number): void {
    this.#tellOfCluster("isolate", `node ${node.id} is cut off from the other nodes for ${showTimeSpan(ms)}`);
    this.#endAfter(ms, cutOffNode(node));
  }

  skipTime(ms: number): void {
    skipTime(this.#stage, ms, this.#cause);
  }

  #tell(kind: string, text: string): void {
    this.#stage.ledger.record({ cause: this.#cause, kind, target: this.#client.name!, text, line: this.#line });
  }

  #tellOfCluster(kind: string, text: string): void {
    this.#stage.ledger.record({ cause: this.#cause, kind, target: "", text });
  }

  /** Returns the function that ends the fault early. */
  #endAfter(ms: number, undo: () => void): () => void {
    return this.#stage.ledger.keepActive(ms, undo, this.#cause);
  }
}

export function skipTime({ cluster, ledger, story, ttls }: Stage, ms: number, cause: Cause): void {
  ledger.record({ cause, kind: "time-jump", target: "", text: `${showTimeSpan(ms)} pass at once, on all clocks` });
  story.count(COUNTED.dateJumps);
  ttls.noteSkip();
  cluster.time.skip(ms);
}
