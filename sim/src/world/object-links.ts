/** Links between the nodes of a cluster that carry messages as objects. Unlike TCP, they lose, repeat and reorder. */
import { type FramePart, memoryNetwork, type MemoryNetwork } from "@quorate/log";
import { refusalOfPeerFrame } from "./corrupt-frames.ts";
import { type Arrive, INTACT, RESEND_MS } from "./network.ts";
import type { ClusterView } from "./surroundings.ts";

interface Frame {
  readonly number: number;
  readonly from: number;
  readonly to: number;
  readonly parts: readonly FramePart[];
  readonly deliver: () => void;
}

export function createObjectLinks(cluster: ClusterView): MemoryNetwork {
  const { network, time, strayFrames } = cluster;
  return memoryNetwork((from, to, bytes, deliver, parts) => {
    const frame = { number: cluster.frameLeaves(from, to, parts), from, to, parts, deliver };
    const arrive = (passed: boolean, damage: number): void => {
      if (passed && damage !== INTACT && parts.length > 0) arriveDamaged(cluster, frame, damage, arrive);
      else arriveWhole(cluster, frame, passed);
    };
    const stray = (): void => arrive(true, INTACT);
    if (cluster.faultKinds.includes("leader-outrun")) strayFrames.sent(from, to, parts, stray);
    const send = (): void => network.sendFrame(cluster.addressOf(from), cluster.addressOf(to), bytes, arrive);
    if (cluster.faultKinds.includes("old-frames")) strayFrames.remember(from, to, parts, send);
    if (strayFrames.passes(from, to, parts)) time.after(1, stray);
    else strayFrames.sendUnlessWithheld(from, to, parts, send);
  });
}

/** Handles a frame that has reached its destination, or that was lost (`passed` is false). */
function arriveWhole(cluster: ClusterView, { number, from, to, parts, deliver }: Frame, passed: boolean): void {
  const { observer, peers, network } = cluster;
  const { process, address } = cluster.node(to);
  if (passed && process !== null && process.isRunning) {
    observer.frameDelivered(number, from, to, parts);
    deliver();
    return process.afterDirectStep();
  }
  const lose = (): void => {
    observer.frameLost(number, from, to, parts);
    // `deliver` must be called, because it removes the frame from the sender's queue. The link is
    // cut during the call, so that the receiver does not get the frame.
    peers.cut(from, to);
    deliver();
    peers.heal(from, to);
  };
  if (!passed || (process === null && network.isPowerLost(address))) return lose();
  if (process === null) {
    observer.frameLost(number, from, to, parts);
    return deliver();
  }
  const receive = (): void => {
    observer.frameDelivered(number, from, to, parts);
    deliver();
  };
  process.enter(receive, lose);
}

/**
 * If the receiver cannot decode the frame, the connection breaks. If the receiver could decode it, the simulator
 * assumes that TCP's checksums detect the damage, and sends the undamaged frame again.
 */
function arriveDamaged(cluster: ClusterView, { from, to, parts }: Frame, damage: number, arrive: Arrive): void {
  const why = refusalOfPeerFrame(from, parts, damage);
  if (why === "") return cluster.time.after(RESEND_MS, () => arrive(true, INTACT));
  cluster.hash.addText(why);
  cluster.coverage.hit("corrupt frame refused");
  cluster.network.breakConnection(cluster.addressOf(from), cluster.addressOf(to));
  arrive(false, INTACT);
}
