/** Lets the fault that `Aim` has chosen for a step of a client strike. */
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import { type Aim, isLong } from "./aim.ts";
import { ClientFaults, type Stage } from "./client-faults.ts";
import type { ClientStep } from "./client-step.ts";
import type { AimedFault } from "../options.ts";
import type { Invoke } from "../story/watched-calls.ts";

/** A client whose step has woken another one waits for this long, so that the other one acts first. */
const GIVE_WAY_MS = 120;
/** The other one may first need a new session. */
const GIVE_WAY_TO_WRITE_MS = 250;
/** The steps that a rival takes beyond the line of the paused client. */
const RIVAL_STEPS = [0, 0, 0, 0, 0, 0, 2];
const OTHER_STEPS_MAX = 15;
/** Time for a restarted client to connect and read. */
const FIRST_READS_MS = 300;

interface AimingStage extends Stage {
  readonly aim: Aim;
  readonly nextNodes: Map<number, VirtualNode>;
  isLoaded(): boolean;
  mayDrawFaults(): boolean;
}

interface Target {
  readonly machine: ClientMachine;
  /** The node at which the client stays, if any. */
  readonly node: VirtualNode | undefined;
  /** These name the step in a report. */
  readonly when: string;
  readonly line: string;
}

/** What a fault does to the call that begins at its step. */
export interface CallFault {
  /** Ends the loss of a request or reply. */
  readonly endLoss?: () => void;
  /** Whether the call begins only after the pause. Otherwise its time limit would pass, and it would never be sent. */
  readonly isDeferred?: boolean;
  /** Makes the call. */
  readonly perform?: (invoke: Invoke, values: readonly unknown[]) => Promise<unknown>;
}

export function strikeAt(stage: AimingStage, target: Target, step: ClientStep): CallFault | undefined {
  const { aim, cluster, waits } = stage;
  const { machine, when, line } = target;
  if (!machine.process.isRunning) return undefined;
  const faults = new ClientFaults(stage, machine, when, line);
  if (step.begins !== "life" && waits.noteStep(step.client, [step.place, placeWithKey(step)])) {
    faults.pause(step.begins === "write" ? GIVE_WAY_TO_WRITE_MS : GIVE_WAY_MS);
    return undefined;
  }
  const fault = aim.choose(step, cluster.world.nowMs, stage.mayDrawFaults());
  if (fault === undefined) return undefined;
  const { kind, ms, choice } = fault;
  const noteStruck = (): void => void aim.struck.set(fault, cluster.world.nowMs);
  // Some calls take two writes.
  if (kind === "lost-reply" || kind === "lost-request")
    return { endLoss: faults.lose(kind === "lost-reply" ? "reply" : "request", Number(choice % 4 === 0), noteStruck) };
  noteStruck();
  if (kind === "late-request") return { endLoss: faults.delayWrites() };
  if (kind === "slow-read") return { perform: (invoke) => faults.delayResult(invoke, ms) };
  if (kind === "conflict") return { perform: (invoke, values) => faults.rerun(invoke, values) };
  strikeProcess(stage, faults, fault, target, step);
  return step.begins === "write" && isLong(fault) && kind !== "disconnect" ? { isDeferred: true } : undefined;
}

function strikeProcess(
  stage: AimingStage,
  faults: ClientFaults,
  fault: AimedFault,
  target: Target,
  step: ClientStep,
): void {
  const { aim, cluster } = stage;
  const { kind, ms, choice } = fault;
  const node = cluster.nodes[choice % cluster.nodes.length]!;
  const onEarlyEnd = (savedMs: number): void => aim.noteEarlyEnd(fault, savedMs, cluster.world.nowMs);
  if (kind === "long-pause" || kind === "short-pause") faults.pause(ms);
  else if (kind === "pause-for-rival")
    faults.pauseForOthers(ms, RIVAL_STEPS[choice % RIVAL_STEPS.length]!, step.place, onEarlyEnd);
  else if (kind === "pause-for-key") faults.pauseForOthers(ms, 0, placeWithKey(step), onEarlyEnd);
  else if (kind === "stale-restart") restartBehind(stage, faults, findFollower(cluster, choice), ms);
  else if (kind === "pause-for-steps") faults.pauseForOthers(ms, choice % OTHER_STEPS_MAX, null, onEarlyEnd);
  else if (kind === "refusal" || kind === "overload") faults.refuse();
  else if (kind === "late-effects") faults.delayEffects(ms);
  else if (kind === "crash") faults.kill(ms);
  else if (kind === "disconnect" || kind === "short-disconnect") faults.disconnect(ms);
  else if (kind === "compaction") faults.compactBehind(ms, choice % 3 === 0 ? "pause" : "disconnect");
  else if (kind === "lag") faults.holdBack(target.node ?? node, ms);
  else if (kind === "clock-offset") faults.offsetClock(ms);
  else if (kind === "wrong-clock") faults.shiftClock(ms);
  else if (kind === "time-jump") faults.skipTime(ms);
  else if (kind === "restart") faults.killNode(node, ms);
  else faults.cutOffNode(node, ms);
}

function placeWithKey({ place, key = "" }: ClientStep): string {
  return `${place} with ${key}`;
}

/** Lets `node` lag for `ms`, and then restarts the clients that read at the level `stale`, which connect to it. */
function restartBehind(stage: AimingStage, faults: ClientFaults, node: VirtualNode | undefined, ms: number): void {
  const { aim, cluster, nextNodes } = stage;
  if (node === undefined) return;
  faults.holdBack(node, ms + FIRST_READS_MS, false);
  cluster.time.after(ms, () => {
    if (!stage.isLoaded()) return;
    for (const client of aim.sequels.staleReaders) {
      const machine = cluster.clients[client]!;
      nextNodes.set(client, node);
      if (machine.process.isAlive) new ClientFaults(stage, machine, "", "").kill();
    }
  });
}

/** Spreads the clients over the nodes that follow in the main group. */
export function findFollower(cluster: VirtualCluster, clientNumber: number): VirtualNode | undefined {
  const followers = cluster.nodes.filter((node) => node.replica()?.state().role === "follower");
  return followers[clientNumber % followers.length];
}
